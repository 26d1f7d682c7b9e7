import rclpy
from rclpy.node import Node
from std_msgs.msg import String


class Patrol(Node):
    def __init__(self):
        super().__init__("patrol")
        self.publisher = self.create_publisher(String, "where", 10)
        self.create_timer(1.0, self.publish_location)
        self.get_logger().info("on patrol")

    def publish_location(self):
        self.publisher.publish(String(data="hall 2"))


def main():
    rclpy.init()
    rclpy.spin(Patrol())
