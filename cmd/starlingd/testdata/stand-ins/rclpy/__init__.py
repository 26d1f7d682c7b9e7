"""A stand-in for rclpy, which Debian does not package.

Each line of standard input is a message: TOPIC true|false NUMBER_OF_PUBLISHERS [latched].
"""
import sys
from typing import Callable

from rclpy.qos import DurabilityPolicy, QoSProfile
from std_msgs.msg import Bool


class Node:
    def __init__(self, name: str) -> None:
        self.publishers: "dict[str, int]" = {}

    def create_subscription(
        self, msg_type: "type[Bool]", topic: str, callback: Callable[[Bool], None], qos: QoSProfile
    ) -> None:
        self.topic, self.callback, self.qos = topic, callback, qos

    def count_publishers(self, topic_name: str) -> int:
        return self.publishers.get(topic_name, 0)


def init(*, args: "list[str]") -> None:
    pass


create_node = Node


def spin(node: Node) -> None:
    for line in sys.stdin:
        topic, data, publishers, *latched = line.split()
        node.publishers[topic] = int(publishers)
        if topic == node.topic and not (latched and node.qos.durability is DurabilityPolicy.VOLATILE):
            node.callback(Bool(data == "true"))
