"""The examples of the manual work as printed.

A `python` block is appended to the file that its first line names. A command of a `console` block must print the
comments behind the `print` calls of the file at its end. In a guide, the `python` blocks form one program.
"""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import GEARMESH, ROOT, WAIT

PROJECTS = ["python", "django", "from-celery"]
PAGES = {path.stem: path.read_text() for path in sorted((ROOT / "docs/using").glob("*.md"))}
GUIDES = [name for name, text in PAGES.items() if "```python" in text and "```ts" in text]


@pytest.fixture
def project(app, database, tmp_path, monkeypatch):
    """An empty folder, with the program `gearmesh` and this Python in PATH."""
    project, tools = tmp_path / "project", tmp_path / "bin"
    project.mkdir(), tools.mkdir()
    (tools / "gearmesh").write_text(f'#!/bin/sh\nexec {shlex.join(GEARMESH)} "$@"\n')
    (tools / "gearmesh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:{Path(sys.executable).parent}:{os.environ['PATH']}")
    monkeypatch.setenv("GEARMESH_OUTBOX_URL", database)
    return project


def output_of(command, project):
    done = subprocess.run(command, shell=True, cwd=project, capture_output=True, text=True, timeout=WAIT)
    assert done.returncode == 0, done.stderr
    # Some examples show a handler that fails. None may cause another warning.
    assert [line for line in done.stderr.splitlines() if " failed in attempt " not in line] == []
    return done.stdout.splitlines()


def shown_in(program):
    return re.findall(r"print\(.*  # (.*)", program)


def test_all_pages_run():
    assert {name for name, text in PAGES.items() if "```python" in text} == {*PROJECTS, *GUIDES}


@pytest.mark.parametrize("page", GUIDES)
def test_tabs(page, project):
    program = "\n".join(re.findall(r"```python\n(.*?)```", PAGES[page], re.S))
    (project / "guide.py").write_text(program)
    assert output_of("python guide.py", project) == shown_in(program)


@pytest.mark.parametrize("page", PROJECTS)
def test_examples(page, project, start):
    unchecked, workers = set(), []
    for language, block in re.findall(r"```(\w+)\n(.*?)```", PAGES[page], re.S):
        if language == "python":
            name = re.match(r"# (\S+\.py)\n", block)[1]
            with (project / name).open("a") as file:
                file.write(block)
            if "print(" in block:
                unchecked.add(name)
        elif language == "console":
            for line in block.splitlines():
                command = line.removeprefix("$ ")
                if command.endswith(" &"):
                    workers.append(start(*shlex.split(command)[1:-1], cwd=project))
                    continue
                output = output_of(command, project)
                if (name := command.split()[-1]) in unchecked:
                    unchecked.remove(name)
                    assert output == shown_in((project / name).read_text())
        else:
            assert language == "sh", "test_install.py runs these blocks"
    assert not unchecked
    for worker in workers:
        worker.terminate()
        assert worker.wait(WAIT) == 0
