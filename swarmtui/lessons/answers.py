"""Decides whether a student has typed the right answer, alone or in a phrase such as "term 3" or "No, it can't"."""

import re

NUMBER_WORDS = (
    "zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine", "ten",
    "eleven", "twelve", "thirteen", "fourteen", "fifteen", "sixteen", "seventeen", "eighteen", "nineteen", "twenty",
)  # fmt: skip
_WORD = re.compile(r"-?\w+(?:[-.']\w+)*|[,<>]")
_INTRODUCTION = re.compile(r"^(it is|it's|i think) ")
_REASON = re.compile(r"( ,)? because .*")
_TOTAL = re.compile(r"(?<=\d) (out )?of (the )?\d+")  # as in "2 of 3"
# These words make a phrase mean another number than the one in it.
_OTHER_NUMBER = re.compile(r"\b(no|not|than|but|except|over|under|above|below|before|after)\b|n't|[<>]")
# An answer in words may go on with one of these. Others can change its meaning, as in "no idea".
_CONTINUATIONS = ("it", "it's", "they", "we", "you", "i", "the", "of", "does", "wins", "tasks")
_YES_AND_NO = frozenset({"yes", "no"})


def is_same_answer(typed: str, answer: str) -> bool:
    if typed.strip(" .!").casefold() == answer.strip(" .!").casefold():
        return True
    phrase = _REASON.sub("", _INTRODUCTION.sub("", _normalize(typed)))
    expected = " ".join(map(_as_digits, answer.strip(" .!").casefold().split()))
    if not expected or "or" in phrase.split():
        return False
    if expected.isdecimal():
        return _names_number(phrase, expected)
    return _begins_with(phrase, expected)


def _normalize(text: str) -> str:
    """Return the words and commas with a space between them, in lower case and with numbers as digits."""
    return " ".join(map(_as_digits, _WORD.findall(text.casefold())))


def _as_digits(word: str) -> str:
    return str(NUMBER_WORDS.index(word)) if word in NUMBER_WORDS else word


def _names_number(phrase: str, number: str) -> bool:
    numbers = [word for word in _TOTAL.sub("", phrase).split() if word.isdecimal()]
    return numbers == [number] and not _OTHER_NUMBER.search(phrase)


def _begins_with(phrase: str, answer: str) -> bool:
    if not phrase.startswith(f"{answer} "):
        return phrase == answer
    rest = phrase.removeprefix(answer).split()
    if rest[0] == "," and answer in _YES_AND_NO:
        return rest[-1] not in _YES_AND_NO
    words = [word for word in rest if word != ","]
    return not words or words[0] in _CONTINUATIONS
