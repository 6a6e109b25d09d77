"""Tracks a student's progress through a lesson's pages. Going back never reruns a step."""

from collections.abc import Generator
from itertools import zip_longest

import attrs

from swarmtui.lessons.answers import is_same_answer
from swarmtui.lessons.lesson import DEFAULT_PANE, Exercise, Lesson, LessonStep, Messages
from swarmtui.lessons.syllabus import command_for
from swarmtui.lessons.variables import NONE, Variables, fill_placeholders


@attrs.frozen
class Page:
    """One page of a lesson. Turning it runs its step, if it has one, and then shows the next page."""

    place: str  # the label of its position in the lesson, such as "step 2/5"
    text: str
    notes: str = ""
    pane: str = ""  # the console's pane to show
    prompt: str = ""  # what the student must type, such as "your prediction"; "" if nothing
    step: LessonStep | None = None  # the step that runs when the page is turned
    verdict: str = ""  # feedback such as "Right: 3."
    is_good: bool = True  # false if `verdict` reports a wrong answer or a failure
    is_last: bool = False
    finishes: bool = False  # the lesson counts as done once this page has been shown
    next_step: LessonStep | None = None  # its requirements are checked once `step` has run
    filter: str = ""  # the pane's filter
    commands: str = ""  # the commands that run when the page is turned, with placeholders filled in
    next_command: str = ""  # on the last page, the command that continues the course
    question: str = ""  # the question of an earlier page that `verdict` answers
    messages: Messages | None = None
    docker: tuple[str, ...] = ()  # on the last page, the commands for a real Docker swarm

    @property
    def exercise(self) -> Exercise | None:
        return None if self.step is None else self.step.exercise

    @property
    def is_failure(self) -> bool:
        return self.is_last and not self.is_good

    @property
    def steps(self) -> list[LessonStep]:
        """The steps that must succeed before the next page is shown."""
        steps = [] if self.step is None else [self.step]
        if self.next_step is not None and self.next_step.requires:
            steps.append(LessonStep(requires=self.next_step.requires, line=self.next_step.line))
        return steps


@attrs.frozen
class Turn:
    """The result of turning a page: the student's input, any failure, and the cluster's values afterwards."""

    variables: Variables
    typed: str = ""
    failure: str = ""
    broken_rule: str = ""


class Course:
    """A lesson in progress: the pages seen so far, and the one that is shown.

    `answers` has what the student typed on each page that was turned, so that a new cluster can be taken to this page.
    """

    def __init__(self, lesson: Lesson, variables: Variables) -> None:
        self.lesson = lesson
        self._variables = variables
        self.rewind()

    def rewind(self) -> None:
        self._upcoming = self._generate_pages()
        self._seen_pages = [self._fill_in_placeholders(next(self._upcoming))]
        self.page_index = 0
        self.answers: list[str] = []

    @property
    def page(self) -> Page:
        return self._seen_pages[self.page_index]

    @property
    def pane(self) -> str:
        """The pane that this page names, or else the last page before it that names one."""
        return next((page.pane for page in self._seen_pages[self.page_index :: -1] if page.pane), DEFAULT_PANE)

    @property
    def is_at_newest(self) -> bool:
        return self.page_index == len(self._seen_pages) - 1

    @property
    def is_finished(self) -> bool:
        return any(page.finishes for page in self._seen_pages)

    @property
    def advice_after_quitting(self) -> str:
        """How to go on with the course, or "" if the lesson does not lead into it."""
        lesson = self.lesson
        if lesson.number and not self.is_finished:
            return f"to start it again: {command_for(lesson.name)}"
        return f"next: {lesson.next_command}" if lesson.next_command else ""

    def browse(self, pages: int) -> None:
        """Move forwards or backwards among the pages already seen."""
        self.page_index = max(0, min(len(self._seen_pages) - 1, self.page_index + pages))

    def browse_to_newest(self) -> None:
        self.page_index = len(self._seen_pages) - 1

    def turn_page(self, result: Turn) -> None:
        """Add the next page and show it. If a step failed, add a final error page instead."""
        self._variables = result.variables
        if result.broken_rule:
            self._seen_pages.append(_broken_rule_page(self._seen_pages[-1].place, result.broken_rule))
        elif result.failure:
            self._seen_pages.append(_failure_page(self._seen_pages[-1].place, result.failure, self._restart_place()))
        else:
            self.answers.append(result.typed)
            self._seen_pages.append(self._fill_in_placeholders(self._upcoming.send(result)))
        self.browse_to_newest()

    def _restart_place(self) -> str:
        """Name the step that a new cluster is played up to. Only the student can get past an exercise."""
        return next((page.place for page in self._seen_pages[:-1] if page.exercise), "this step")

    def _fill_in_placeholders(self, page: Page) -> Page:
        text = fill_placeholders(page.text, self._variables)
        notes = fill_placeholders(page.notes, self._variables)
        words = fill_placeholders(page.filter, self._variables)
        step = page.step or LessonStep()
        remembered = {name: self._variables.get(variable, NONE) for name, variable in step.remember}
        commands = fill_placeholders("; ".join(step.commands), {**self._variables, **remembered})
        messages = page.messages.filled(self._variables) if page.messages else None
        return attrs.evolve(page, text=text, notes=notes, filter=words, commands=commands, messages=messages)

    def _generate_pages(self) -> Generator[Page, Turn]:
        """Yield the lesson's pages in order. Each `yield` receives the result of turning that page."""
        lesson = self.lesson
        prediction = self.lesson.prediction
        yield Page("start", lesson.goal, lesson.notes, lesson.steps[0].pane)
        if prediction is None:
            yield from self._step_pages()
        else:
            question = fill_placeholders(prediction.question, self._variables)  # as asked, before the values change
            turn = yield Page("predict", prediction.question, prompt="your prediction", next_step=lesson.steps[0])
            yield from self._step_pages()
            answer = Page("your prediction", prediction.because, step=lesson.reset, question=question, finishes=True)
            yield _with_verdict(answer, turn.typed, prediction.answers[0], prediction.is_right(turn.typed))
        closing_text = lesson.closing or _default_closing(lesson)
        yield Page(
            "end", closing_text, is_last=True, finishes=True, next_command=lesson.next_command, docker=lesson.docker
        )

    def _step_pages(self) -> Generator[Page, Turn]:
        steps = self.lesson.steps
        for number, (step, next_step) in enumerate(zip_longest(steps, steps[1:]), 1):
            place = f"step {number}/{len(steps)}"
            result = Page(place, step.then, step.notes, next_step=next_step, filter=step.filter, messages=step.messages)
            asks = "the number" if step.read else ""
            page = attrs.evolve(result, text=step.text, pane=step.pane, prompt=asks, step=step)
            if step.messages and step.commands:  # its own messages have not been sent yet
                page = attrs.evolve(page, messages=self._seen_pages[-1].messages)
            turn = yield page
            if step.read:
                actual = turn.variables.get(step.read, NONE)
                yield _with_verdict(result, turn.typed, actual, is_same_answer(turn.typed, actual))
            elif step.exercise:
                finishes = next_step is None and self.lesson.prediction is None
                yield attrs.evolve(result, verdict="Solved.", finishes=finishes)
            elif step.then:
                yield result


def _default_closing(lesson: Lesson) -> str:
    invitation = "Page Down begins the next. Or experiment first" if lesson.next_name else "Now experiment"
    return (
        f"That was the {lesson.noun}. {invitation}: ← and → select a node, K kills it, X cuts the "
        "network and H repairs both. q quits and deletes this cluster."
    )


def _broken_rule_page(page_label: str, rule: str) -> Page:
    text = f'"{rule}". Look around to see how that happened. Page Down starts again on a new cluster.'
    return Page(page_label, text, verdict="This rule was broken:", is_good=False, is_last=True)


def _failure_page(page_label: str, failure: str, restart: str) -> Page:
    text = f"The rest would not match the screen. Page Down returns to {restart} on a new cluster. Cause: {failure}"
    return Page(page_label, text, verdict="The lesson has gone off course.", is_good=False, is_last=True)


def _with_verdict(page: Page, typed: str, answer: str, is_right: bool) -> Page:
    """Return the page with feedback on the student's answer. Giving no answer does not count as a wrong one."""
    if is_right:
        return attrs.evolve(page, verdict=f"Right: {answer}.")
    verdict = f'You said "{typed}"; the answer is {answer}.' if typed else f"The answer is {answer}."
    return attrs.evolve(page, verdict=verdict, is_good=not typed)
