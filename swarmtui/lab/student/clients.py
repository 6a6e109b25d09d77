"""The clients of a student's cluster, and the checks of their answers (section 8 of the paper).

Every word is appended by one request, and an answer is the whole text. So linearizability needs no search: all answers
must be beginnings of one text, and each must include whatever was answered before its request was first sent.
"""

import string
from typing import NamedTuple

from swarmtui.lab.kit import Request
from swarmtui.lab.student.failures import Failed, FailureKind
from swarmtui.lab.student.records import Answer, ClientState
from swarmtui.lab.student.sentences import answer_text, request_text

CLIENT_IDS = ("c1", "c2", "c3")


class _Asked(NamedTuple):
    request: Request
    known: Answer | None  # the longest answer before the request was first sent


class Clients:
    """`answers` has the latest answer to each client's last request. A client without one sends no new request."""

    def __init__(self) -> None:
        self.answers: dict[str, Answer] = {}
        self._asked: dict[str, list[_Asked]] = {client: [] for client in CLIENT_IDS}
        self._words: set[str] = set()
        self._longest: Answer | None = None

    def request_count(self, client: str) -> int:
        return len(self._asked[client])

    def is_waiting(self, client: str) -> bool:
        return bool(self._asked[client]) and client not in self.answers

    def states(self) -> tuple[ClientState, ...]:
        return tuple(
            ClientState(asked[-1].request, self.answers.get(client)) for client, asked in self._asked.items() if asked
        )

    def new_request(self, client: str, *, is_read: bool) -> Request:
        request = Request(client, self.request_count(client) + 1, None if is_read else self._new_word())
        self._asked[client].append(_Asked(request, self._longest))
        self.answers.pop(client, None)
        return request

    def earlier_request(self, client: str, serial: int = 0) -> Request:
        """Return the client's request of this serial, or its last."""
        return self._asked[client][serial - 1].request

    def check_answer(self, answer: Answer) -> None:
        """Give the answer to its client. Raises Failed.

        A second answer is checked like the first, which may have been lost. Nobody waits for that of an older request.
        """
        request = answer.request
        asked = self._asked.get(request.client, [])
        if not 0 < request.serial <= len(asked) or asked[request.serial - 1].request != request:
            raise Failed(FailureKind.LINEARIZABILITY, f"{answer_text(answer)}, but no client has sent that request.")
        if request.serial < len(asked):
            return
        earlier = self.answers.get(request.client)
        self.answers[request.client] = answer
        self._check_words(answer, earlier)
        self._check_order(answer, asked[-1].known)
        if self._longest is None or len(answer.text) > len(self._longest.text):
            self._longest = answer

    def _check_words(self, answer: Answer, earlier: Answer | None) -> None:
        text = answer.text
        own_word = answer.request.word
        before = f" Before that, {answer_text(earlier)}." if earlier else ""
        if not self._words.issuperset(text):
            raise Failed(FailureKind.LINEARIZABILITY, f"{answer_text(answer)}, which has a word that no client sent.")
        if len(set(text)) < len(text):
            twice = next(word for word in text if text.count(word) > 1)
            raise Failed(FailureKind.EXACTLY_ONCE, f"{answer_text(answer)}, which has {twice} twice.{before}")
        if own_word and text[-1:] != (own_word,):
            problem = f"{answer_text(answer)}, which does not end with {own_word}."
            raise Failed(FailureKind.LINEARIZABILITY, problem + before)

    def _check_order(self, answer: Answer, known: Answer | None) -> None:
        longest = self._longest
        if longest and answer.text[: len(longest.text)] != longest.text[: len(answer.text)]:
            both = f"{answer_text(answer)}. Before that, {answer_text(longest)}."
            raise Failed(FailureKind.LINEARIZABILITY, f"{both} Neither text begins with the other.")
        if known and len(answer.text) < len(known.text):
            earlier = f"before {request_text(answer.request)} was first sent, {answer_text(known)}"
            raise Failed(FailureKind.LINEARIZABILITY, f"{answer_text(answer)}. But {earlier}.")

    def _new_word(self) -> str:
        """Return a, b and so on, and after z a1."""
        rounds, position = divmod(len(self._words), len(string.ascii_lowercase))
        word = f"{string.ascii_lowercase[position]}{rounds or ''}"
        self._words.add(word)
        return word
