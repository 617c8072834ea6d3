"""The example configuration of a program, with changes. As a command it takes the program and the changes, and prints the text."""

import functools
import json
import subprocess
import sys
import tomllib
from pathlib import Path


@functools.cache
def example(program: Path) -> str:
    return subprocess.run([program, "config", "--example"], capture_output=True, text=True, check=True).stdout


def configuration(program: Path, *changes: str) -> str:
    """Each change is TOML. Its keys replace those before it."""
    whole = tomllib.loads(example(program))
    for change in changes:
        for name, value in tomllib.loads(change).items():
            whole[name] = whole.get(name, {}) | value if isinstance(value, dict) else value
    return "".join(f"{name} = {inline(value)}\n" for name, value in whole.items())


def inline(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{name} = {inline(each)}" for name, each in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(inline, value)) + "]"
    return json.dumps(value, ensure_ascii=False)


if __name__ == "__main__":
    print(configuration(Path(sys.argv[1]), *sys.argv[2:]))
