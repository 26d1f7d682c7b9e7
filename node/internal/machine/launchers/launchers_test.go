package launchers

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var release = fstest.MapFS{
	"run":          {Data: []byte("#!/usr/bin/env bash\n# it's the robot\nset -e\n. /opt/ros/jazzy/setup.bash\nROS_DOMAIN_ID=3 exec ros2 \\\n  launch nav nav.py\n")},
	"outer":        {Data: []byte("#!/bin/sh\nexec \"$(dirname \"$0\")/bin/start.sh\"\n")},
	"bin/start.sh": {Data: []byte("if true; then roslaunch nav nav.launch; fi")},
	"wrap":         {Data: []byte("#!/bin/sh\nexec \"$@\"\n")},
	"plain":        {Data: []byte("#!/bin/sh\n# ros2 launch a b\necho 'ros2 launch a b'\npkill roslaunch\n./plain\nexec ros2 run nav planner\n")},
	"binary":       {Data: []byte("\x7fELF\nroslaunch\n")},
}

func TestFind(t *testing.T) {
	ros2, ros1 := Launcher{"ros2 launch", true}, Launcher{"roslaunch", true}
	for _, c := range []struct {
		argv []string
		want Launcher
	}{
		{[]string{"ros2", "launch", "nav.py"}, ros2},
		{[]string{"/opt/ros/noetic/bin/roslaunch", "nav.launch"}, ros1},
		{[]string{"env", "A=1", "nice", "-n", "5", "ros2", "launch", "nav.py"}, ros2},
		{[]string{"bash", "-lc", "source /opt/ros/jazzy/setup.bash && ros2 launch nav.py"}, ros2},
		{[]string{"bash", "-c", "A=1 ros2 launch nav.py"}, ros2},
		{[]string{"sh", "-c", `PREFIX="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh" && exec "$@"`, "setup.sh", "ros2", "launch", "nav.py"}, ros2},
		{[]string{"run"}, ros2},
		{[]string{"sh", "-c", `exec "$STARLING_SLOT/run"`}, ros2},
		{[]string{"./outer"}, ros1},
		{[]string{"./wrap", "roslaunch", "nav.launch"}, ros1},
		{[]string{"supervisord", "-n"}, Launcher{Name: "supervisord"}},
		{[]string{"ros2", "run", "nav", "planner"}, Launcher{}},
		{[]string{"./planner", "--from", "roslaunch"}, Launcher{}},
		{[]string{"plain"}, Launcher{}},
		{[]string{"binary"}, Launcher{}},
		{nil, Launcher{}},
	} {
		require.Equal(t, c.want, Find(c.argv, release), "%q", c.argv)
	}
	require.Zero(t, Find([]string{"run"}, nil))
}

func FuzzFind(f *testing.F) {
	f.Add(`exec "./run" 'a' # b`)
	f.Fuzz(func(_ *testing.T, text string) { Find([]string{"sh", "-c", text}, release) })
}
