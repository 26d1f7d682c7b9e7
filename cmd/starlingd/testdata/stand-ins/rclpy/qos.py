from enum import Enum
from typing import NamedTuple

DurabilityPolicy = Enum("DurabilityPolicy", "TRANSIENT_LOCAL VOLATILE")
ReliabilityPolicy = Enum("ReliabilityPolicy", "RELIABLE BEST_EFFORT")


class QoSProfile(NamedTuple):
    depth: int
    durability: DurabilityPolicy
    reliability: ReliabilityPolicy
