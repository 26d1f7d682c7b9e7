"""Stands for rclpy: spin plays three rounds of a timer, in a time of its own."""
import os
import time
from diagnostic_msgs.msg import DiagnosticArray, DiagnosticStatus, KeyValue

now = 0.0
time.monotonic = lambda: now


class Node:
    def __init__(self, name):
        self.subscribers = {}

    def create_subscription(self, msg_type, topic, callback, qos_profile, *, raw=False):
        assert topic not in self.subscribers
        self.subscribers[topic] = callback

    def create_timer(self, timer_period_sec, callback):
        self.period, self.timer = timer_period_sec, callback

    def get_topic_names_and_types(self):
        return [("/scan", ["sensor_msgs/msg/LaserScan"]), ("/rosout", ["rcl_interfaces/msg/Log"])]

    def get_logger(self):
        return self

    def warning(self, text):
        print(text)

    def wait(self):
        global now
        now += self.period
        self.timer()


def init():
    pass


create_node = Node


def spin(node):
    node.wait()
    for _ in range(50):
        node.subscribers["/scan"](b"")
    publish = node.subscribers[os.environ.get("TOPIC", "/diagnostics")]
    pairs = [KeyValue("Temperature", "61.5 C"), KeyValue("Firmware", "1.2.3"), KeyValue("Current", "4")]
    publish(DiagnosticArray(None, [DiagnosticStatus(b"\x01", "drive: Left motor", "warm", "m1", pairs)]))
    publish(DiagnosticArray(None, [DiagnosticStatus(b"\x02", "gps", "no fix", "", [])]))
    if "SECOND_ROBOT" in os.environ:
        hot = [KeyValue("Temperature", "99 C")]
        publish(DiagnosticArray(None, [DiagnosticStatus(b"\x02", "drive: Left motor", "hot", "r2-m1", hot)]))
    node.wait()
    node.wait()
