"""Permits Starling updates only while a ROS 2 topic of type std_msgs/Bool repeats "true"."""
import argparse

import rclpy
from rclpy.qos import DurabilityPolicy, QoSProfile, ReliabilityPolicy
from std_msgs.msg import Bool

from permit import Permit, add_arguments

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--topic", required=True, help="for example, /r07/safe_to_update")
add_arguments(parser)
args = parser.parse_args()

# Receive only the newest message, and no latched message of unknown age.
qos = QoSProfile(
    depth=1, durability=DurabilityPolicy.VOLATILE, reliability=ReliabilityPolicy.BEST_EFFORT
)


def on_message(message: Bool) -> None:
    if node.count_publishers(args.topic) > 1:  # another robot's "true" must not unlock this robot
        permit.update(False, f"{args.topic} has several publishers: use one topic for each robot")
    else:
        permit.update(message.data, f"{args.topic} is {'true' if message.data else 'false'}")


with Permit("ros2", args) as permit:
    permit.update(False, f"waiting for messages on {args.topic}")
    rclpy.init(args=[])
    node = rclpy.create_node("starling_lock")
    node.create_subscription(Bool, args.topic, on_message, qos)
    rclpy.spin(node)
