import sys


def remove_ros_args():
    return sys.argv[: sys.argv.index("--ros-args")]
