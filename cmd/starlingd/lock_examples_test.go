//go:build unix

package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
)

// The tests in this file run the programs in cmd/starling/examples/lock against a real starlingd.
// A permit lasts an hour unless a test is about its expiry, so a closed lock proves a release.

func TestLockExampleMAVLink(t *testing.T) {
	x := newLockExample(t, "mavlink_lock.py", "sys")
	if exec.CommandContext(t.Context(), x.python, "-c", "import pymavlink").Run() != nil {
		t.Log("pymavlink is not installed: using a stand-in")
		x.env = []string{standIns}
	}
	reserved, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer reserved.Close()
	to := &net.UDPAddr{IP: net.ParseIP(secondLoopback), Port: reserved.LocalAddr().(*net.UDPAddr).Port}
	send := func(frame []byte) {
		_, err := reserved.WriteToUDP(frame, to)
		require.NoError(t, err)
	}
	const quadrotor, groundStation, camera, generic, ardupilot, none, disarmed, armed = 2, 6, 30, 0, 3, 8, 0x51, 0xd1
	safe := func() { send(heartbeat(7, 1, quadrotor, ardupilot, disarmed)) }
	unsafe := func() { send(heartbeat(7, 1, quadrotor, ardupilot, armed)) }
	x.args, x.ready = []string{"--connect", "udpin:" + to.String(), "--system", "7"}, "waiting for a heartbeat"

	x.start()
	send(heartbeat(8, 1, quadrotor, ardupilot, disarmed))
	send(heartbeat(7, 100, camera, generic, disarmed))
	send(heartbeat(7, 1, camera, none, disarmed))
	send(heartbeat(7, 1, groundStation, generic, disarmed))
	unsafe()
	x.locks("the vehicle is armed")
	safe()
	x.unlocks()
	send([]byte("noise"))
	x.locks("invalid MAVLink data")

	// A rollout waits for the landing.
	unsafe()
	x.locks("the vehicle is armed")
	rel := x.publish("1.1.0", "exec sleep 600")
	x.swarm.start(x.plan(rel), rel)
	x.until("the release is staged", func() bool {
		st := x.robot.status(x.ctx)
		return st != nil && st.Here[0].Phase == "staged"
	})
	require.NoError(t, x.whole(x.robot, "1.0.0"))
	safe()
	x.unlocks()
	x.until("the robot has updated", func() bool { return x.settled("1.1.0") })

	// Any permit opens the lock, so the example must not report that it is locked.
	other := node.GateRequest{Action: "permit", Owner: "dock", Seconds: 3600}
	_, err = x.robot.SetGate(x.ctx, other)
	require.NoError(t, err)
	unsafe()
	x.logs("the permit of dock keeps it unlocked")
	other.Action = "release"
	_, err = x.robot.SetGate(x.ctx, other)
	require.NoError(t, err)

	x.checkFailures(safe, unsafe)
}

// heartbeat returns a MAVLink 2 HEARTBEAT frame: https://mavlink.io/en/guide/serialization.html
func heartbeat(system, component, kind, autopilot, mode byte) []byte {
	const standby, version, crcExtra = 3, 3, 50
	frame := []byte{0xfd, 9, 0, 0, 0, system, component, 0, 0, 0, 0, 0, 0, 0, kind, autopilot, mode, standby, version}
	crc := uint16(0xffff) // CRC-16/MCRF4XX
	for _, b := range slices.Concat(frame[1:], []byte{crcExtra}) {
		crc ^= uint16(b)
		for range 8 {
			crc = crc>>1 ^ crc&1*0x8408
		}
	}
	return binary.LittleEndian.AppendUint16(frame, crc)
}

func TestLockExampleVDA5050(t *testing.T) {
	for _, program := range []string{"mosquitto", "mosquitto_passwd", "mosquitto_pub"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	x := newLockExample(t, "vda5050_lock.py", "paho.mqtt.client")
	const vehicle, online = "uagv/v2/acme/0007", `{"connectionState": "ONLINE"}`
	port, startBroker := mosquitto(x)
	broker := startBroker()
	client := func(topic string, args ...string) *exec.Cmd {
		return exec.Command("mosquitto_pub", append([]string{"-h", secondLoopback, "-p", port, "-u", "agv", "-P", "secret", "-q", "1", "-t", topic}, args...)...)
	}
	publish := func(topic string, args ...string) {
		out, err := client(topic, args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	type fields = map[string]any
	state := func(changes fields) string {
		idle := fields{"driving": false, "operatingMode": "AUTOMATIC", "nodeStates": []fields{}, "edgeStates": []fields{},
			"actionStates": []fields{{"actionStatus": "FINISHED"}, {"actionStatus": "FAILED"}}}
		maps.Copy(idle, changes)
		data, err := json.Marshal(idle)
		require.NoError(t, err)
		return string(data)
	}
	safe := func() { publish(vehicle+"/state", "-m", state(nil)) }
	x.args, x.ready = []string{"--host", secondLoopback, "--port", port, "--vehicle", vehicle}, "ignoring a retained state"

	// Retained messages of an idle vehicle do not unlock it.
	publish(vehicle+"/connection", "-r", "-m", online)
	publish(vehicle+"/state", "-r", "-m", state(nil))
	x.env = []string{"MQTT_USERNAME=agv", "MQTT_PASSWORD=wrong"}
	x.launch()
	x.locks("the broker refused the connection")
	x.process.kill()
	x.env[1] = "MQTT_PASSWORD=secret"
	x.start()
	publish("uagv/v2/acme/0008/state", "-m", state(nil))
	publish(vehicle+"/state", "-m", state(fields{"driving": true}))
	x.locks("is driving")

	for _, tt := range []struct{ message, reason string }{
		{state(fields{"driving": nil}), "is driving"},
		{state(fields{"nodeStates": []fields{{"nodeId": "n1"}}}), "has an order"},
		{state(fields{"edgeStates": []fields{{"edgeId": "e1"}}}), "has an order"},
		{state(fields{"actionStates": []fields{{"actionStatus": "PAUSED"}}}), "unfinished action"},
		{state(fields{"instantActionStates": []fields{{"actionStatus": "RUNNING"}}}), "unfinished action"},
		{state(fields{"zoneActionStates": []fields{{"actionStatus": "RUNNING"}}}), "unfinished action"},
		{state(fields{"operatingMode": "MANUAL"}), "mode is 'MANUAL'"},
		{`{"driving": false}`, "invalid message"},
		{"[]", "invalid message"},
		{"\xff{", "invalid message"},
	} {
		safe()
		x.unlocks()
		publish(vehicle+"/state", "-m", tt.message)
		x.locks(tt.reason)
	}

	// After the last will or an invalid connection message, an idle state no longer unlocks.
	agv := client(vehicle+"/connection", "-l", "-r", "--will-topic", vehicle+"/connection", "--will-retain", "--will-payload", `{"connectionState": "CONNECTIONBROKEN"}`)
	connection := startProcess(t, agv)
	connection.write(online)
	x.locks("connection is 'ONLINE'")
	safe()
	x.unlocks()
	connection.kill()
	x.locks("connection is 'CONNECTIONBROKEN'")
	safe()
	x.locks("has not reported the connection state ONLINE")
	publish(vehicle+"/connection", "-m", online)
	publish(vehicle+"/connection", "-m", "noise")
	safe()
	x.locks("has not reported the connection state ONLINE")

	// The example locks when the broker stops, and reconnects.
	publish(vehicle+"/connection", "-m", online)
	safe()
	x.unlocks()
	broker.kill()
	x.locks("no connection to the broker")
	startBroker()
	publish(vehicle+"/connection", "-r", "-m", online)
	x.locks("connection is 'ONLINE'")
	safe()
	x.unlocks()
	publish(vehicle+"/state", "-r", "-m", state(fields{"driving": true}))
	x.locks("is driving")

	x.checkFailures(safe, func() { publish(vehicle+"/state", "-m", state(fields{"driving": true})) })
}

// mosquitto configures a broker with the user agv. It returns the port and a function that starts it.
func mosquitto(x *lockExample) (port string, start func() *process) {
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(x.t, err)
	x.t.Cleanup(func() { reserved.Close() })
	port = fmt.Sprint(reserved.Addr().(*net.TCPAddr).Port)
	passwords := filepath.Join(x.dir, "passwords")
	out, err := exec.Command("mosquitto_passwd", "-c", "-b", passwords, "agv", "secret").CombinedOutput()
	require.NoError(x.t, err, "%s", out)
	self, err := user.Current()
	require.NoError(x.t, err)
	config := write(x.t, filepath.Join(x.dir, "mosquitto.conf"), fmt.Sprintf("listener %s %s\npassword_file %s\nuser %s\n", port, secondLoopback, passwords, self.Username))
	return port, func() *process {
		p := startProcess(x.t, exec.Command("mosquitto", "-c", config))
		x.until("the broker runs", func() bool { return strings.Contains(p.unread(), " running\n") })
		return p
	}
}

func TestLockExampleROS2(t *testing.T) {
	x := newLockExample(t, "ros2_lock.py", "sys")
	x.env, x.args, x.ready = []string{standIns}, []string{"--topic", "/r1/safe"}, "waiting for messages"
	safe := func() { x.process.write("/r1/safe true 1") }
	unsafe := func() { x.process.write("/r1/safe false 1") }

	x.start()
	x.process.write("/r1/safe true 1 latched")
	unsafe()
	x.locks("/r1/safe is false")
	safe()
	x.unlocks()
	x.process.write("/r1/safe true 2")
	x.locks("several publishers")
	x.checkFailures(safe, unsafe)

	// A mistake in the configuration is reported. It does not affect the other components.
	x.launch("--component", "nav", "--component", "app")
	x.logs(`no component "nav"`)
	safe()
	x.until("app is unlocked", func() bool { return x.lock().Open })
	x.process.kill()
	x.setMode("hold")
	x.launch()
	x.logs("set gate.mode of app to permit in robot.yaml")
}

const (
	standIns = "PYTHONPATH=testdata/stand-ins"
	// secondLoopback is the address on which other programs listen. The test reserves their port by
	// binding it on 127.0.0.1, so that no concurrent test takes it.
	secondLoopback = "127.0.0.2"
)

// lockExample is one of the example programs, on a robot whose update lock is in mode permit.
type lockExample struct {
	*swarm
	robot          *robot
	python, script string
	args, env      []string
	ready          string // what the example logs once it receives messages
	process        *process
}

// newLockExample starts the robot. It skips the test unless a Python interpreter has the module.
func newLockExample(t *testing.T, script, module string) *lockExample {
	slowtest.Skip(t)
	needProc(t)
	pythons := []string{"python3", "/usr/bin/python3"} // only the latter may have Debian's modules
	i := slices.IndexFunc(pythons, func(p string) bool { return exec.Command(p, "-c", "import "+module).Run() == nil })
	if i < 0 {
		t.Skipf("needs python3 with the module %s", module)
	}
	s := newSwarm(t, 1)
	x := &lockExample{swarm: s, robot: s.robots[0], python: pythons[i], script: "../starling/examples/lock/" + script}
	x.setMode("permit")
	return x
}

// setMode restarts the node with the given mode of the update lock.
func (x *lockExample) setMode(mode string) {
	config, err := os.ReadFile(x.robot.file("robot.yaml"))
	require.NoError(x.t, err)
	rest, _, _ := strings.Cut(string(config), "    gate:")
	write(x.t, x.robot.file("robot.yaml"), rest+"    gate: {mode: "+mode+"}\n")
	x.restart(nil)
}

func (x *lockExample) launch(options ...string) {
	cmd := exec.Command(x.python, slices.Concat([]string{"-B", x.script, "--socket", x.robot.file("state", "api.sock"), "--seconds", "3600"}, x.args, options)...)
	cmd.Env = append(os.Environ(), x.env...)
	x.process = startProcess(x.t, cmd)
}

// start launches the example, and waits until it receives messages.
func (x *lockExample) start() {
	x.t.Helper()
	x.launch()
	x.locks(x.ready)
}

func (x *lockExample) lock() *node.GateView {
	g, err := x.robot.Gate(x.ctx, "app")
	require.NoError(x.t, err)
	return g
}

// logs waits for a line that contains text. The example must not unlock the robot before that line.
func (x *lockExample) logs(text string) {
	x.t.Helper()
	x.until("the example logs "+text, func() bool {
		for line := range strings.Lines(x.process.unread()) {
			if !strings.HasSuffix(line, "\n") {
				break
			}
			x.process.read += len(line)
			if strings.Contains(line, text) {
				return true
			}
			require.NotContains(x.t, line, "unlocked:")
			require.NotContains(x.t, line, "Traceback")
		}
		return false
	})
}

func (x *lockExample) locks(reason string) {
	x.t.Helper()
	x.logs(reason)
	require.False(x.t, x.lock().Open, reason)
}

func (x *lockExample) unlocks() {
	x.t.Helper()
	x.logs("unlocked:")
	require.True(x.t, x.lock().Open)
}

// checkFailures checks that the lock closes when the node, the example or the feed stops. The
// functions send one message each. The example must be running and locked, and is stopped afterwards.
func (x *lockExample) checkFailures(safe, unsafe func()) {
	safe()
	x.unlocks()
	x.robot.kill()
	unsafe()
	x.logs("error: cannot set the update lock")
	x.restart(nil)
	require.False(x.t, x.lock().Open, "after a restart of the node")
	safe()
	x.unlocks()

	x.process.kill()
	x.start() // releases the permit of the crashed process
	safe()
	x.unlocks()
	require.NoError(x.t, x.process.cmd.Process.Signal(syscall.SIGTERM))
	safe() // wakes Python if the signal arrived just before a blocking call
	x.locks("exiting")
	x.process.kill()

	// Repeated messages renew a short permit. Without them, it expires.
	x.launch("--seconds", "1")
	renewed, left := 0, 0.0
	x.until("the permit is renewed", func() bool {
		safe()
		if leases := x.lock().Leases; len(leases) > 0 {
			require.LessOrEqual(x.t, leases[0].LeftSeconds, 1.0)
			if leases[0].LeftSeconds > left {
				renewed++
			}
			left = leases[0].LeftSeconds
		}
		return renewed == 2
	})
	x.until("the permit expires", func() bool { return !x.lock().Open })
	x.process.kill()
}

// process is a program that runs until it is killed or the test ends.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.Writer
	output string // path of a file with standard output and standard error
	read   int    // offset in output
}

func startProcess(t *testing.T, cmd *exec.Cmd) *process {
	out, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer out.Close()
	p := &process{t: t, cmd: cmd, output: out.Name()}
	cmd.Stdout, cmd.Stderr = out, out
	p.stdin, err = cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		p.kill()
		if p.read = 0; t.Failed() {
			t.Logf("output of %s:\n%s", cmd, lastLines(p.unread(), 40))
		}
	})
	return p
}

func (p *process) unread() string {
	data, err := os.ReadFile(p.output)
	require.NoError(p.t, err)
	return string(data[p.read:])
}

func (p *process) write(line string) {
	if _, err := fmt.Fprintln(p.stdin, line); err != nil {
		require.ErrorIs(p.t, err, syscall.EPIPE) // it has exited; its output shows why
	}
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have exited already
	_ = p.cmd.Wait()         // reports the signal
}
