"""Interactive lessons: TOML files of text, commands and conditions, each played on a temporary cluster.

    lesson        the data model
    lesson_file   parses and validates a lesson file
    mistakes      warns of conditions that cannot mean what their author wanted
    variables     the cluster values that text and conditions can use
    course        a lesson's pages and the student's position
    answers       decides whether a typed answer is right
    needs         says in plain words what a lesson needs of a cluster that the student has changed
    progress      remembers which lessons are done
    syllabus      the order of the built-in lessons
    glossary      the definitions in the console's help and the manual
    tour.toml     the lesson that `swarmtui demo` plays
    packaged/     the built-in lessons and exercises

`cli/lesson.py` runs a lesson, and `console/lesson_app.py` shows it above the live cluster.
"""
