"""Runs the named checks, or all. `run` starts it inside the virtual machine."""

import sys
import time

import journal
import rdma
from figures import figures


def main() -> None:
    checks = {check.__name__: check for check in [*journal.CHECKS, *rdma.CHECKS]}
    names = sys.argv[1:] or list(checks)
    checks["figures"] = figures
    if unknown := [name for name in names if name not in checks]:
        sys.exit(f"there is no check {unknown[0]}; there are: {' '.join(checks)}")
    for name in names:
        began = time.monotonic()
        print(f"{name}: {checks[name].__doc__}", flush=True)
        checks[name]()
        print(f"  passed in {time.monotonic() - began:.0f} s", flush=True)


if __name__ == "__main__":
    main()
