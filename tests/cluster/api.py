"""The HTTP API of the masters and of the nodes' status ports."""

import http.client
import json
import urllib.parse
from collections.abc import Callable
from typing import Any

from .verdict import Unavailable

Json = Any


def get(address: str, path: str, timeout_s: float = 30, **params: object) -> Json:
    """Returns the `data` of a successful answer. Raises `Unavailable` otherwise."""
    query = {k: str(v).lower() if isinstance(v, bool) else v for k, v in params.items()}
    connection = http.client.HTTPConnection(address, timeout=timeout_s)
    try:
        connection.request("GET", f"{path}?{urllib.parse.urlencode(query)}")
        body = connection.getresponse().read()
    except (OSError, http.client.HTTPException) as error:
        raise Unavailable(f"{address}{path}: {error}") from error
    finally:
        connection.close()
    try:
        answer = json.loads(body)
        if answer["code"] in (0, 200):
            return answer["data"]
    except (ValueError, KeyError, TypeError):
        pass
    raise Unavailable(f"{address}{path}: {body[:300].decode(errors='replace')}")


def has_nodes_of(release: str, ask_masters: Callable[..., Json]) -> bool:
    return release in ask_masters("/health", format="json")["NodeVersions"]


class Masters:
    """A group of masters, some of which may be down."""

    def __init__(self, addresses: list[str]) -> None:
        self.addresses = addresses

    def get(self, path: str, timeout_s: float = 30, **params: object) -> Json:
        """Asks the first master that accepts a connection, so no change is sent twice."""
        for address in self.addresses:
            try:
                return get(address, path, timeout_s, **params)
            except Unavailable as error:
                if not isinstance(error.__cause__, ConnectionRefusedError):
                    raise
        raise Unavailable(f"{path}: no master accepts connections")

    def leader(self) -> str:
        return str(self.get("/admin/getCluster")["LeaderAddr"])

    def data_node_ids(self) -> dict[str, int]:
        nodes = self.get("/admin/getCluster")["DataNodes"] or []
        return {node["Addr"]: node["ID"] for node in nodes}
