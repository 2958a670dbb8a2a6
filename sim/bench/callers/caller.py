"""Times calls through the Python SDK for `hawser bench methods`. methods_scripts.go describes the input and output."""

import json
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from hawser import api, ops


def prepare(app: api.App, method: str, request: dict[str, Any]) -> Callable[[], object]:
    """Returns a function that makes the call. Most methods take the members of the request as their arguments."""
    if method == "batch":
        return partial(app.batch, [api.Publish(**command["publish"]) for command in request["commands"]])
    if method == "update":
        return partial(app.update, request["channel"], [ops.Set(op["key"], op["data"]) for op in request["ops"]])
    if method == "append":
        return partial(app.append, request["channel"], request["key"], [request["text"]])
    if method == "refresh":
        return partial(app.refresh, user=request["user"], expires=request["expires_ms"] / 1000)
    if method == "block":
        return partial(app.block, request["user"], request["for_ms"] / 1000)
    return partial(getattr(app, method), **request)


def main() -> None:
    url, key, tenant = sys.argv[1:]
    call: Callable[[], object] = partial(sys.exit, "no call has been selected")
    with api.App(url, key, tenant) as app:
        for line in sys.stdin:
            if line.strip():
                call = prepare(app, **json.loads(line))
                continue
            used, began = time.process_time_ns(), time.perf_counter_ns()
            call()
            elapsed = time.perf_counter_ns() - began
            print(json.dumps({"elapsed": elapsed, "cpu": time.process_time_ns() - used}), flush=True)


if __name__ == "__main__":
    main()
