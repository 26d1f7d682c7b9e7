package launchers

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// NeedsSIGINT reports whether the command argv starts a ROS launcher or recorder. These shut down
// cleanly only on SIGINT. It searches like Find.
func NeedsSIGINT(argv []string, release fs.FS) bool {
	return (&search{release: release, read: map[string]bool{}, rosOnly: true}).command(argv, 0).ROS
}

// IsROSProcess reports whether a process with this command line is itself a ROS launcher or
// recorder. It is false for a shell that has started one.
func IsROSProcess(cmdline []string) bool {
	if len(cmdline) > 0 && strings.HasPrefix(path.Base(cmdline[0]), "python") {
		cmdline = cmdline[1:]
		for len(cmdline) > 0 && strings.HasPrefix(cmdline[0], "-") {
			cmdline = cmdline[1:]
		}
	}
	return len(cmdline) > 0 && isROS(cmdline)
}

func isROS(words []string) bool {
	args := words[1:]
	switch path.Base(words[0]) {
	case "roslaunch":
		return true
	case "ros2":
		return slices.Contains(args, "launch") || slices.Contains(args, "bag") && slices.Contains(args, "record")
	case "mon":
		return slices.Contains(args, "launch")
	case "rosbag":
		return slices.Contains(args, "record")
	}
	return false
}
