from typing import NamedTuple


class Bool(NamedTuple):
    data: bool
