"""The fields of diagnostic_msgs, with the types that they have in Python: a byte is bytes of length 1."""
from collections import namedtuple

DiagnosticArray = namedtuple("DiagnosticArray", "header status")
DiagnosticStatus = namedtuple("DiagnosticStatus", "level name message hardware_id values")
KeyValue = namedtuple("KeyValue", "key value")
