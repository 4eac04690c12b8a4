"""Takes a ticket over HTTP for each queue name on standard input."""

import json
import sys
import time
from collections import deque
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from uuid import uuid4

TIMEOUT = 2  # seconds to wait for a node
DEADLINE = 60  # seconds to keep retrying


class RefusedError(Exception):
    """The call was not applied."""


class OutcomeUnknownError(Exception):
    """The call may have been applied. The message has its id."""


def attempt(node: HTTPConnection, call_id: str, queue: str) -> int:
    """Send the call once."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": call_id}
    node.request("POST", "/take", json.dumps({"queue": queue}), headers)
    response = node.getresponse()
    body = json.load(response)
    if response.status == HTTPStatus.OK:
        return int(body["value"])
    server_error = response.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    outcome = body.get("outcome", "unknown" if server_error else "not_applied")
    if outcome == "not_applied" and response.status != HTTPStatus.SERVICE_UNAVAILABLE:
        raise RefusedError(body)
    raise HTTPException(body)


def take(nodes: deque[HTTPConnection], queue: str) -> int:
    """Take exactly one ticket. The node that answers stays first in nodes."""
    call_id = str(uuid4())
    deadline = time.monotonic() + DEADLINE
    retries = 0
    while True:
        try:
            return attempt(nodes[0], call_id, queue)
        except RefusedError as error:
            if retries == 0:
                raise
            raise OutcomeUnknownError(call_id) from error
        except (OSError, HTTPException, ValueError) as error:
            nodes[0].close()
            nodes.rotate(-1)
            if time.monotonic() > deadline:
                raise OutcomeUnknownError(call_id) from error
        retries += 1
        time.sleep(min(0.1 * retries, 1))


if __name__ == "__main__":
    cluster = deque(HTTPConnection(addr, timeout=TIMEOUT) for addr in sys.argv[1:])
    for line in sys.stdin:
        print(take(cluster, line.rstrip("\n")), flush=True)
