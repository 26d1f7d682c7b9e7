<?xml version="1.0"?>
<package format="3">
  <name>patrol</name>
  <version>1.0.0</version>
  <description>Publishes the robot's location.</description>
  <maintainer email="robots@example.com">robots</maintainer>
  <license>MIT</license>
  <exec_depend>rclpy</exec_depend>
  <exec_depend>std_msgs</exec_depend>
  <export><build_type>ament_python</build_type></export>
</package>
