def get_message(name):
    assert name == "sensor_msgs/msg/LaserScan"
    return object
