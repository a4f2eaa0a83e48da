"""The figures of the measured moves, as a Markdown table."""

from dataclasses import dataclass

COLUMNS = (
    "partition",
    "master",
    "move took",
    "overwrites meanwhile",
    "longest pause",
    "blocks read wrongly",
    "proof",
    "bytes read",
)


@dataclass
class Row:
    """`None` stands for a figure that does not apply or could not be taken."""

    partition: str
    master: str
    took_s: float | None
    overwrites: int | None = None
    pause_s_max: float | None = None
    misread_blocks: int | None = None
    proof: str | None = None
    bytes_read: int | None = None

    def cells(self) -> tuple[str, ...]:
        def cell(value: object, pattern: str) -> str:
            return "-" if value is None else pattern.format(value)

        return (
            self.partition,
            self.master,
            "not ended" if self.took_s is None else f"{self.took_s:.0f} s",
            cell(self.overwrites, "{:,}"),
            cell(self.pause_s_max, "{:.1f} s"),
            cell(self.misread_blocks, "{:,}"),
            cell(self.proof, "{}"),
            cell(self.bytes_read, "{:,}"),
        )


def render(rows: list[Row]) -> str:
    lines = [COLUMNS, ("---",) * len(COLUMNS), *(row.cells() for row in rows)]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)
