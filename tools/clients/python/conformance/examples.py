"""Runs the code blocks of the installed package's README against the cluster at the given URL."""

import re
import sys
from importlib import metadata


def main(url: str) -> None:
    page = metadata.distribution("assize-client").read_text("METADATA") or ""
    blocks = re.findall(r"^```python\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)
    if not blocks:
        sys.exit("the README has no example")
    exec(compile("\n".join(blocks).replace("http://localhost:7600", url), "README.md", "exec"), {"__name__": "__main__"})


if __name__ == "__main__":
    main(sys.argv[1])
