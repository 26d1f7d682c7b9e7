package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/setup"
)

// fakeSystemctl runs the units in $STARLING_TEST_ROOT/etc/systemd/system as processes. It
// implements only what "join --service" and "agent --service" need.
func fakeSystemctl() {
	root := os.Getenv("STARLING_TEST_ROOT")
	args := slices.DeleteFunc(slices.Clone(os.Args[1:]), func(arg string) bool { return arg == "--system" || arg == "--quiet" })
	fmt.Fprintln(openLog(root), strings.Join(args, " "))
	unit := args[len(args)-1]
	var err error
	switch args[0] {
	case "daemon-reload", "reset-failed":
	case "disable":
		err = os.RemoveAll(filepath.Join(root, "run", unit+".enabled"))
	case "enable":
		err = os.WriteFile(filepath.Join(root, "run", unit+".enabled"), nil, 0o600)
	case "start":
		err = startUnit(root, unit)
	case "stop":
		err = stopUnit(root, unit)
	case "restart":
		err = errors.Join(stopUnit(root, unit), startUnit(root, unit))
	case "list-units":
		files, _ := filepath.Glob(filepath.Join(root, "etc/systemd/system/*.service")) // the pattern is valid
		for _, f := range files {
			fmt.Println(filepath.Base(f), "loaded")
		}
	case "show":
		for _, u := range args[slices.Index(args, "--")+1:] {
			showUnit(root, u)
		}
	default:
		err = fmt.Errorf("unknown verb %s", args[0])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func openLog(root string) *os.File {
	f, err := os.OpenFile(filepath.Join(root, "systemctl.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		panic(err)
	}
	return f
}

// showUnit prints a unit's properties like "systemctl show".
func showUnit(root, unit string) {
	file, load, state := filepath.Join(root, "etc/systemd/system", unit), "loaded", "inactive"
	if to, err := os.Readlink(file); err == nil && to == "/dev/null" {
		load = "masked"
	} else if _, err := os.Stat(file); err != nil {
		load, file = "not-found", ""
	}
	if unitPid(root, unit) > 0 {
		state = "active"
	}
	keys := unitKeys(root, unit)
	fmt.Printf("Id=%s\nLoadState=%s\nActiveState=%s\nFragmentPath=%s\nType=%s\n", unit, load, state, strings.TrimPrefix(file, root), keys["Type"])
	fmt.Printf("UnitFileState=%s\nUser=%s\nWorkingDirectory=%s\n", keys["WantedBy"], keys["User"], keys["WorkingDirectory"])
	if argv := strings.Fields(keys["ExecStart"]); len(argv) > 0 {
		fmt.Printf("ExecStart={ path=%s ; argv[]=%s ; }\n", argv[0], keys["ExecStart"])
	}
	if state == "active" {
		fmt.Printf("StatusText=%s\n", unitFault(root, unit))
	}
	fmt.Println()
}

var loggedFault = regexp.MustCompile(`msg="the node is not running; retrying" err="(.*)"`)

// unitFault returns the fault that a unit without a node reports as its status. It reads the log of
// the current start, because no process receives notifications after the start.
func unitFault(root, unit string) string {
	log, _ := os.ReadFile(filepath.Join(root, "run", unit+".log")) // a missing log has no fault
	if m := loggedFault.FindSubmatch(log); m != nil {
		return string(m[1])
	}
	return ""
}

// unitKeys reads a unit and its drop-ins. The last value of each key wins.
func unitKeys(root, unit string) map[string]string {
	file := filepath.Join(root, "etc/systemd/system", unit)
	more, _ := filepath.Glob(file + ".d/*.conf") // the pattern is valid
	keys := map[string]string{}
	for _, f := range append([]string{file}, more...) {
		text, err := os.ReadFile(f)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			panic(err)
		}
		maps.Copy(keys, setup.ParseProperties(string(text)))
	}
	return keys
}

// fakeBusctl prints a unit's ExecStart property like busctl.
func fakeBusctl() {
	root, object := os.Getenv("STARLING_TEST_ROOT"), os.Args[len(os.Args)-3]
	name := strings.NewReplacer("_2e", ".", "_2d", "-").Replace(path.Base(object))
	argv := strings.Fields(unitKeys(root, name)["ExecStart"])
	data, err := json.Marshal(map[string]any{"type": "a(sasasttttuii)", "data": []any{[]any{argv[0], argv, []string{}, 0}}})
	if err != nil {
		panic(err)
	}
	fmt.Println(string(data))
}

// startUnit runs the unit's ExecStart. For Type=notify it waits for READY=1. If the file
// run/fail-once exists, it removes that file and fails instead.
func startUnit(root, unit string) error {
	if unitPid(root, unit) > 0 {
		return nil
	}
	if os.Remove(filepath.Join(root, "run", "fail-once")) == nil {
		return fmt.Errorf("job for %s failed", unit)
	}
	keys := unitKeys(root, unit)
	argv := strings.Fields(keys["ExecStart"])
	if len(argv) == 0 {
		return fmt.Errorf("%s starts nothing", unit)
	}
	ear, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(root, "run", "notify"), Net: "unixgram"})
	if err != nil {
		return err
	}
	defer os.Remove(filepath.Join(root, "run", "notify"))
	log, err := os.OpenFile(filepath.Join(root, "run", unit+".log"), os.O_CREATE|os.O_TRUNC|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setsid: true}
	cmd.Env = slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "STARLING_PASSPHRASE=") })
	if keys["Type"] == "notify" {
		cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+filepath.Join(root, "run", "notify"))
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(root, "run", unit+".pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
		return err
	}
	if keys["Type"] != "notify" {
		return nil
	}
	buf := make([]byte, 4096)
	for {
		if err := ear.SetReadDeadline(time.Now().Add(patience)); err != nil {
			return err
		}
		n, err := ear.Read(buf)
		if err != nil {
			return fmt.Errorf("%s was never ready: %w", unit, err)
		}
		if strings.HasPrefix(string(buf[:n]), "READY=1") {
			return nil
		}
	}
}

// unitPid returns the unit's process ID, or 0 if it is not running.
func unitPid(root, unit string) int {
	data, err := os.ReadFile(filepath.Join(root, "run", unit+".pid"))
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(string(data))
	if err != nil || syscall.Kill(pid, 0) != nil {
		return 0
	}
	if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && strings.Contains(string(stat), ") Z ") {
		return 0 // a zombie
	}
	return pid
}

// stopUnit sends SIGTERM to the unit's process and waits until it has exited.
func stopUnit(root, unit string) error {
	pid := unitPid(root, unit)
	if pid == 0 {
		return nil
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return err
	}
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for until := time.Now().Add(patience); unitPid(root, unit) > 0; <-again.C {
		if time.Now().After(until) {
			return fmt.Errorf("%s does not end", unit)
		}
	}
	return os.Remove(filepath.Join(root, "run", unit+".pid"))
}

// endServices kills the services that a script has left running.
func endServices(root string) {
	pids, _ := filepath.Glob(filepath.Join(root, "run", "*.pid")) // the pattern is valid
	for _, p := range pids {
		if pid := unitPid(root, strings.TrimSuffix(filepath.Base(p), ".pid")); pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited already
		}
	}
}
