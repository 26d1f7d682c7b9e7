package robot_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/node/robot"
)

// TestMain gives the examples the environment of a release, and a stand-in for the node.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "robot")
	check(err)
	data := filepath.Join(dir, "slots/app/data")
	check(os.MkdirAll(data, 0o700))
	check(os.Setenv("STARLING_DATA", data))
	check(os.Setenv("MAX_SPEED", "0.3"))
	l, err := net.Listen("unix", filepath.Join(dir, "api.sock"))
	check(err)
	go http.Serve(l, http.HandlerFunc(fakeNode))
	code := m.Run()
	check(os.RemoveAll(dir))
	os.Exit(code)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// fakeNode prints the commands that it receives. Its peer updates after the first request for the state.
func fakeNode(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		peer := "1.0"
		if r.FormValue("after") != "" {
			peer = "1.1"
		}
		fmt.Fprintf(w, `{"tag": %q, "name": "r1", "swarm": "orchard", "releases": {"app": "1.1"}, "frozen": true, "freeze_reason": "storm",
			"peers": [{"name": "r2", "releases": {"app": %[1]q}, "responding": true}]}`, peer)
		return
	}
	var in struct {
		Action, Reason string
		Values         map[string]float64
	}
	check(json.NewDecoder(r.Body).Decode(&in))
	if in.Values != nil {
		fmt.Println("node: metrics", in.Values)
	} else if in.Action != "renew" {
		fmt.Println("node:", in.Action, in.Reason)
	}
	fmt.Fprint(w, "{}")
}

func ExampleConnect() {
	r := robot.Connect("")
	defer r.Close()
	s, err := r.State(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(s.Name, "of", s.Swarm, "runs", s.Release)
	// Output: r1 of orchard runs 1.1
}

func ExampleRobot_State() {
	s, err := robot.Connect("").State(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	if s.Frozen {
		fmt.Println("updates are frozen:", s.FreezeReason)
	}
	// Output: updates are frozen: storm
}

func ExampleRobot_Watch() {
	for s, err := range robot.Connect("").Watch(context.Background()) {
		if err != nil {
			continue // the peers are unknown for now
		}
		fmt.Println(s.Peers[0].Name, "runs", s.Peers[0].Release)
		if s.Peers[0].Release == s.Release {
			break
		}
	}
	// Output:
	// r2 runs 1.0
	// r2 runs 1.1
}

func ExampleRobot_Setting() {
	r := robot.Connect("")
	fmt.Println(r.Setting("MAX_SPEED", "0.5"), r.Setting("FIELD", "north"))
	// Output: 0.3 north
}

func ExampleRobot_HoldUpdateLock() {
	release, err := robot.Connect("").HoldUpdateLock(context.Background(), "airborne")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("flying")
	if err := release(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// node: hold airborne
	// flying
	// node: release airborne
}

func ExampleRobot_SetReady() {
	if err := robot.Connect("").SetReady(true); err != nil {
		log.Fatal(err)
	}
	_, err := os.Stat(filepath.Join(os.Getenv("STARLING_DATA"), "ready"))
	fmt.Println("the probe passes:", err == nil)
	// Output: the probe passes: true
}

func ExampleRobot_ReportMetrics() {
	err := robot.Connect("").ReportMetrics(context.Background(), map[string]float64{"path_error_m": 0.12})
	if err != nil {
		log.Fatal(err)
	}
	// Output: node: metrics map[path_error_m:0.12]
}

func ExampleRobot_Close() {
	r := robot.Connect("")
	_, err := r.State(context.Background())
	fmt.Println(err, r.Close())
	// Output: <nil> <nil>
}
