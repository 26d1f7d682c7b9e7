package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// In scripts, "join --service" and "adopt" change files below $WORK/root. A fake systemctl runs the
// services there.
func TestMain(m *testing.M) {
	sealCheaply()
	testscript.Main(removingPrograms{m}, map[string]func(){"starling": func() {
		thisMachine = setup.Machine{Root: os.Getenv("STARLING_TEST_ROOT")}
		main()
	}, "systemctl": fakeSystemctl, "busctl": fakeBusctl, "kms": fakeKMS})
}

// patience is the timeout of each wait in a script.
const patience = 3 * time.Minute

// needs lists the tools that each script condition requires. These conditions also require root and
// STARLING_CONTAINERS=1, because their scripts take minutes.
var needs = map[string][]string{
	"containers": {"podman", "runc", "busybox"},
	"rauc":       {"rauc", "jq", "dbus-daemon", "mksquashfs", "openssl"},
}

func TestScripts(t *testing.T) {
	params := scriptParams(t, "testdata/script")
	if runSlowScripts() {
		withNetsim(t, &params)
	}
	testscript.Run(t, params)
}

func runSlowScripts() bool { return slowtest.Enabled() && !testing.Short() }

// scriptParams returns the parameters for the scripts in dir.
func scriptParams(t *testing.T, dir string) testscript.Params {
	examples, err := filepath.Abs("examples")
	if err != nil {
		t.Fatal(err)
	}
	return testscript.Params{
		Dir: dir,
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("XDG_CONFIG_HOME", e.WorkDir+"/config")
			e.Setenv("STARLING_PASSPHRASE", "correct horse")
			e.Setenv("STARLING_TEST_ROOT", e.WorkDir+"/root")
			e.Setenv("EXAMPLES", examples)
			e.Defer(func() { endServices(e.WorkDir + "/root") })
			e.Defer(func() { stopDetached(e.WorkDir + "/config") })
			return nil
		},
		Condition: func(cond string) (bool, error) {
			if tools := needs[cond]; tools != nil {
				for _, tool := range tools {
					if _, err := exec.LookPath(tool); err != nil {
						return false, nil
					}
				}
				return os.Geteuid() == 0 && os.Getenv("STARLING_CONTAINERS") != "", nil
			}
			if cond == "slow" {
				return runSlowScripts(), nil
			}
			if cond == "long" {
				return os.Getenv("STARLING_LONG") != "", nil
			}
			if cond != "netns" {
				return cond == "short" && testing.Short(), nil
			}
			_, noTun := os.Stat("/dev/net/tun")
			_, noIP := exec.LookPath("ip")
			return os.Geteuid() == 0 && noTun == nil && noIP == nil, nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exits, "until": until, "problem": problemCmd, "json": jsonCmd, "damage": damage, "program": program, "pasted": pasted, "keep": keep, "sshagent": sshAgent, "sample": sampleCmd, "postdate": postdate, "stateless": stateless, "guideprogram": guideProgram},
	}
}

// withNetsim builds netsim and puts it on the scripts' PATH. It runs outside its source tree, so
// that it does not rebuild itself for deterministic replay.
func withNetsim(t *testing.T, params *testscript.Params) {
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", dir, "../netsim").CombinedOutput()
	if err != nil {
		t.Fatalf("build netsim: %v\n%s", err, out)
	}
	setup := params.Setup
	params.Setup = func(e *testscript.Env) error {
		e.Setenv("PATH", dir+string(os.PathListSeparator)+e.Getenv("PATH"))
		return setup(e)
	}
}

// exits implements the script command "exits CODE starling ARGS…". The command must exit with CODE.
// Its output is available to the script commands stdout and stderr.
func exits(ts *testscript.TestScript, _ bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	if got := codeOfExec(ts, args[1:]); got != want {
		ts.Fatalf("%s: exit code %d, want %d", strings.Join(args[1:], " "), got, want)
	}
}

func codeOfExec(ts *testscript.TestScript, args []string) int {
	err := ts.Exec(args[0], args[1:]...)
	var exit *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.ExitCode()
	}
	ts.Check(err)
	return -1
}

// until implements the script command "until 'REGEXP' starling ARGS…". It repeats the command until
// its output matches.
func until(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var last []byte
	for pause := 100 * time.Millisecond; ; pause = min(pause+pause/8, 400*time.Millisecond) {
		cmd := exec.CommandContext(ctx, args[1], args[2:]...)
		cmd.Dir = ts.Getenv("WORK")
		for _, k := range []string{"HOME", "XDG_CONFIG_HOME", "STARLING_PASSPHRASE", "STARLING_HOME", "PATH"} {
			cmd.Env = append(cmd.Env, k+"="+ts.Getenv(k))
		}
		out, _ := cmd.CombinedOutput() // the agent may not be running yet
		if want.Match(out) {
			return
		}
		if ctx.Err() == nil { // otherwise the output is truncated
			last = out
		}
		select {
		case <-ctx.Done():
			ts.Fatalf("%s: never matched %q; at last:\n%s", strings.Join(args[1:], " "), args[0], last)
		case <-time.After(pause):
		}
	}
}

// problemCmd implements the script command "problem CODE starling ARGS…". It runs the command with
// --json. The command must print one problem with this code, and exit with the corresponding exit
// code.
func problemCmd(ts *testscript.TestScript, _ bool, args []string) {
	code := codeOfExec(ts, append(args[1:], "--json"))
	var p api.Problem
	data := ts.ReadFile("stdout")
	if err := json.Unmarshal([]byte(data), &p); err != nil {
		ts.Fatalf("%s --json: %v:\n%s", strings.Join(args[1:], " "), err, data)
	}
	if p.Schema != api.ProblemSchema || string(p.Code) != args[0] || p.Code.Info().Exit != code || p.Reason == "" {
		ts.Fatalf("%s --json: code %s, exit %d, want %s:\n%s", strings.Join(args[1:], " "), p.Code, code, args[0], data)
	}
}

// jsonCmd implements the script command "json SCHEMA starling ARGS…". It runs the command with
// --json. The command must succeed and print JSON documents, the first of which has this schema.
func jsonCmd(ts *testscript.TestScript, _ bool, args []string) {
	if code := codeOfExec(ts, append(args[1:], "--json")); code != 0 {
		ts.Fatalf("%s --json: exit code %d", strings.Join(args[1:], " "), code)
	}
	dec := json.NewDecoder(strings.NewReader(ts.ReadFile("stdout")))
	for i := 0; ; i++ {
		var doc struct {
			Schema string `json:"schema"`
		}
		err := dec.Decode(&doc)
		if errors.Is(err, io.EOF) && i > 0 {
			return
		}
		if err != nil {
			ts.Fatalf("%s --json: document %d: %v", strings.Join(args[1:], " "), i, err)
		}
		if i == 0 && doc.Schema != args[0] {
			ts.Fatalf("%s --json: schema %q, want %q", strings.Join(args[1:], " "), doc.Schema, args[0])
		}
	}
}

// pasted implements the script command "pasted FILE ARGS…". It joins with the invite in FILE, split
// into four arguments.
func pasted(ts *testscript.TestScript, _ bool, args []string) {
	line := strings.TrimSpace(ts.ReadFile(args[0]))
	words := []string{"join", line[:50], line[50:51], line[51:120], line[120:]}
	ts.Check(ts.Exec("starling", append(words, args[1:]...)...))
}

// damage implements the script command "damage FILE". It flips one bit in the middle of the file.
func damage(ts *testscript.TestScript, _ bool, args []string) {
	path := ts.MkAbs(args[0])
	data, err := os.ReadFile(path)
	ts.Check(err)
	data[len(data)/2] ^= 1
	ts.Check(os.WriteFile(path, data, 0o644))
}

// postdate implements the script command "postdate DIR DAYS". It renews the trust metadata of DIR's agent
// with the operator key and a later date, which commands then sign with.
func postdate(ts *testscript.TestScript, _ bool, args []string) {
	days, err := strconv.Atoi(args[1])
	ts.Check(err)
	key, _, err := trust.OpenKey([]byte(ts.ReadFile(args[0]+"/keys/operator.key")), []byte(ts.Getenv("STARLING_PASSPHRASE")))
	ts.Check(err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	v := &operator.Operator{Client: api.Dial(ts.MkAbs(args[0] + "/node/api.sock"))}
	defer v.Client.Close()
	ts.Check(v.Refresh(ctx))
	b, err := trust.Renew(v.Trust.Bundle(), trust.Signers{Operator: []ed25519.PrivateKey{key}}, time.Now().AddDate(0, 0, days))
	ts.Check(err)
	_, err = v.Client.PublishTrust(ctx, b.Encode())
	ts.Check(err)
}

// program implements the script command "program FILE SHIFT". It writes 2 MiB that resemble a
// linked program: random code with an address every 96 bytes. SHIFT is added to each address.
func program(ts *testscript.TestScript, _ bool, args []string) {
	shift, err := strconv.ParseUint(args[1], 10, 32)
	ts.Check(err)
	out, r := make([]byte, 2<<20), rand.New(rand.NewPCG(1, 2))
	for i := range out {
		out[i] = byte(r.Uint32())
	}
	for i := 0; i+4 <= len(out); i += 96 {
		binary.LittleEndian.PutUint32(out[i:], uint32(i)+uint32(shift))
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), out, 0o755))
}

// call runs a command line in this process.
func call(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = run(t.Context(), args, strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

// stopDetached stops the detached nodes that a failed test has left in a configuration directory.
func stopDetached(config string) {
	sockets, _ := filepath.Glob(config + "/starling/*/node/api.sock")
	for _, socket := range sockets {
		_, _ = background.Stop(context.Background(), socket)
	}
}
