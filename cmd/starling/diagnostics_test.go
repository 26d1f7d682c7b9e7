package main

import (
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// The example runs against ROS 2 stubs whose messages have the fields of diagnostic_msgs.
func TestROS2DiagnosticsExample(t *testing.T) {
	slowtest.Skip(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	require.NoError(t, err)
	bodies := make(chan map[string]map[string]float64, 8)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]map[string]float64
		if r.Host != "localhost" || r.Method+r.URL.Path != "POST/v1/metrics" || json.NewDecoder(r.Body).Decode(&body) != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
		bodies <- body
	})}
	go server.Serve(l) //nolint:errcheck // ends with Close
	defer server.Close()
	feed := func(socket string, options ...string) string {
		cmd := exec.CommandContext(t.Context(), "python3", "-B", "examples/diagnostics/feed.py", "--socket", socket,
			"/scan", "/lost", "drive: Left motor:Temperature", "drive: Left motor:Firmware", "--ros-args", "-r", "__ns:=/r1")
		cmd.Args = slices.Insert(cmd.Args, 3, options...)
		cmd.Env = append(os.Environ(), "PYTHONPATH=testdata/ros")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, string(out))
		return string(out)
	}
	require.Empty(t, feed(socket))
	require.Len(t, bodies, 3)
	for _, want := range []map[string]float64{
		{"lost_hz": 0},
		{"lost_hz": 0, "scan_hz": 10, "diagnostics_level": 2, "diagnostics_errors": 1, "drive_left_motor_temperature": 61.5},
		{"lost_hz": 0, "scan_hz": 0},
	} {
		require.Equal(t, map[string]map[string]float64{"values": want}, <-bodies)
	}
	require.Contains(t, feed(socket+"-gone"), "cannot reach Starling at")

	t.Setenv("SECOND_ROBOT", "1")
	t.Setenv("TOPIC", "/fleet")
	shared := func(options ...string) (output string, values map[string]float64) {
		output = feed(socket, append(options, "--diagnostics=/fleet")...)
		require.Len(t, bodies, 3)
		_, second, _ := <-bodies, <-bodies, <-bodies
		return output, second["values"]
	}
	output, values := shared("--hardware-id=m*")
	require.Empty(t, output)
	require.Subset(t, values, map[string]float64{"diagnostics_level": 1, "drive_left_motor_temperature": 61.5})
	output, values = shared("--name=r9*")
	require.Contains(t, output, "no status matches")
	require.NotContains(t, values, "diagnostics_level")
	output, _ = shared()
	require.Contains(t, output, "has several hardware IDs")
}
