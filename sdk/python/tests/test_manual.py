"""The examples of the manual work as printed.

A `python` block is appended to the file that its first line names. A command of a `console` block must print the
comments behind the `print` calls of the file at its end.
"""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import GEARMESH, ROOT, WAIT


@pytest.mark.parametrize("page", ["python", "django", "from-celery"])
def test_examples(page, app, database, start, tmp_path, monkeypatch):
    project, tools = tmp_path / "project", tmp_path / "bin"
    project.mkdir(), tools.mkdir()
    (tools / "gearmesh").write_text(f'#!/bin/sh\nexec {shlex.join(GEARMESH)} "$@"\n')
    (tools / "gearmesh").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:{Path(sys.executable).parent}:{os.environ['PATH']}")
    monkeypatch.setenv("GEARMESH_OUTBOX_URL", database)
    unchecked, workers = set(), []
    for language, block in re.findall(
        r"```(\w+)\n(.*?)```", (ROOT / f"docs/using/{page}.md").read_text(), re.S
    ):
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
                done = subprocess.run(
                    command, shell=True, cwd=project, capture_output=True, text=True, timeout=WAIT
                )
                assert done.returncode == 0, done.stderr
                if (name := command.split()[-1]) in unchecked:
                    unchecked.remove(name)
                    assert done.stdout.splitlines() == re.findall(
                        r"print\(.*  # (.*)", (project / name).read_text()
                    )
        else:
            assert language == "sh", "test_install.py runs these blocks"
    assert not unchecked
    for worker in workers:
        worker.terminate()
        assert worker.wait(WAIT) == 0
