"""What the cases of one run share."""

from dataclasses import dataclass, field

from .comparison import Comparison
from .processes import Cluster
from .table import Row
from .volume import Layout, Volume


@dataclass
class Run:
    cluster: Cluster
    rounds: int
    seed: int = 0
    volumes: dict[Layout, Volume] = field(default_factory=dict)
    rows: list[Row] = field(default_factory=list)
    comparison: Comparison | None = None
