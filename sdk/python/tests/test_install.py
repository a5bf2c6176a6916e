"""The commands of the manual install the SDK into an empty environment, which then runs a job."""

import os
import re
import shutil
import subprocess
import sys

import pytest
from conftest import ROOT, WAIT

PROGRAM = """
import gearmesh, gearmesh.testing, importlib.util, pathlib, sys
package = pathlib.Path(gearmesh.__file__).parent
assert package.is_relative_to(sys.prefix) and (package / "py.typed").exists()
assert (package / "django/management/commands/gearmesh_worker.py").exists()
assert importlib.util.find_spec("grpc_tools") is None
app = gearmesh.App(timeout=120)
double = app.function("double")(lambda number: 2 * number)
with gearmesh.Worker(app):
    assert double.run(21) == 42
"""


@pytest.mark.parametrize("way", ["git+", ".whl"])
def test_installation(way, app, tmp_path):
    def shell(script, folder):
        environment = {**os.environ, "PIP_COMPILE": "0", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
        done = subprocess.run(
            ["sh", "-ec", script],
            cwd=folder,
            env=environment,
            capture_output=True,
            text=True,
            timeout=2 * WAIT,
        )
        assert done.returncode == 0, done.stdout + done.stderr

    checkout, project = tmp_path / "checkout", tmp_path / "project"
    shutil.copytree(
        ROOT / "sdk/python", checkout / "sdk/python", ignore=shutil.ignore_patterns(".*", "__pycache__")
    )
    shell(
        "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm SDK; git tag v1",
        checkout,
    )
    shell(f"'{sys.executable}' -m venv --without-pip project", tmp_path)
    [block] = [
        b
        for b in re.findall(r"```sh\n(.*?)```", (ROOT / "docs/using/python.md").read_text(), re.S)
        if way in b
    ]
    pip = f"pip() {{ '{sys.executable}' -m pip --python '{project}/bin/python' \"$@\"; }}\n"
    script = block.replace("GIT_URL", checkout.as_uri()).replace("REF", "v1")
    shell(pip + script, project if way == "git+" else checkout)
    shutil.rmtree(checkout)
    (project / "program.py").write_text(PROGRAM)
    shell("bin/python program.py", project)
