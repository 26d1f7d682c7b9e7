// Package setup configures a robot's system: it writes the systemd units and the configuration of
// the node, and adopts the unit that runs the robot's existing program.
package setup
