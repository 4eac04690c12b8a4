"""Takes a ticket with redis-py for each queue name on standard input."""

import sys
import time
from uuid import uuid4

from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import (
    ClusterDownError,
    RedisClusterException,
    RedisError,
    ResponseError,
    TryAgainError,
)
from redis.retry import Retry

TIMEOUT = 2  # seconds to wait for a node
DEADLINE = 60  # seconds to keep retrying


class RefusedError(Exception):
    """The call was not applied."""


class OutcomeUnknownError(Exception):
    """The call may have been applied. The message has its id."""


class Cluster(RedisCluster):
    """A client that can send commands in which redis-py finds no key."""

    def determine_slot(self, *_args: object) -> int:
        """Return any slot, since each node serves all of them."""
        return 0


def is_refusal(error: Exception) -> bool:
    """Report whether error is a reply that a retry would not change."""
    return (
        isinstance(error, ResponseError)
        and not isinstance(error, (TryAgainError, ClusterDownError))
        and not str(error).startswith("UNKNOWN ")
    )


def take(cluster: RedisCluster, queue: str) -> int:
    """Take exactly one ticket."""
    call_id = str(uuid4())
    deadline = time.monotonic() + DEADLINE
    retries = 0
    while True:
        try:
            return int(cluster.execute_command("ONCE", call_id, "TAKE", queue))
        except (RedisError, RedisClusterException) as error:
            if is_refusal(error) and retries == 0:
                raise RefusedError(error) from error
            if is_refusal(error) or time.monotonic() > deadline:
                raise OutcomeUnknownError(call_id) from error
        retries += 1
        time.sleep(min(0.1 * retries, 1))


if __name__ == "__main__":
    addrs = [addr.rsplit(":", 1) for addr in sys.argv[1:]]
    client = Cluster(
        startup_nodes=[ClusterNode(host, int(port)) for host, port in addrs],
        dynamic_startup_nodes=False,  # remember nodes that are down
        socket_timeout=TIMEOUT,
        retry=Retry(NoBackoff(), 0),  # take must see each lost reply
    )
    for line in sys.stdin:
        print(take(client, line.rstrip("\n")), flush=True)
