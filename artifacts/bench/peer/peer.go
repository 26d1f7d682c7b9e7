// Package peer implements the protocol between the benchmark harness and the programs that act as
// members of a swarm.
//
// The harness starts each member as a separate process, with a Spec as its only argument. It then
// writes Orders to the process's standard input and reads Notices from its standard output, one
// JSON object per line:
//
//	harness                         member
//	                                {"At":"open","Addr":"127.0.0.1:4711","ID":"..."}
//	{"Do":"connect","Peers":[...]}  {"At":"ready"}
//	{"Do":"go"}                     {"At":"done"}
//	{"Do":"stats"}                  {"At":"stats","Stats":{...}}
//	{"Do":"leave"}                  (exits)
//
// A member's resource usage is measured between "go" and "stats".
package peer

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// A Spec describes a member's role and the locations of its files.
type Spec struct {
	Index  int    // index in the swarm; 0 is the seed
	Seed   bool   // the seed serves Source; other members download into Dir
	Dir    string // the member's directory
	Source string // the file to distribute; only the seed reads it
	// Meta is the path prefix of the metadata that all members need: the torrent file, or files
	// that the seed writes before it reports "open".
	Meta   string
	Listen string // listen address, with port 0
	// UploadBytesPerSec is a rate limit for the system to enforce itself. Zero means no limit.
	UploadBytesPerSec int64
	Options           map[string]string // specific to a system or case
}

// An Address identifies another member.
type Address struct {
	Index int
	Addr  string
	ID    string // its peer ID, if the system uses one
	Seed  bool
}

// An Order is a command from the harness to a member.
type Order struct {
	Do    string    // connect, go, stats, leave
	Peers []Address `json:",omitempty"` // connect: all other members
}

// A Notice is a message from a member to the harness.
type Notice struct {
	At    string // open, ready, done, stats, failed
	Addr  string `json:",omitempty"`
	ID    string `json:",omitempty"`
	Text  string `json:",omitempty"` // failed: the error
	Stats *Stats `json:",omitempty"`
}

// Stats holds a member's statistics since the order "go".
type Stats struct {
	SentBytes     int64         // file data sent, before compression; -1 if unknown
	ReceivedBytes int64         // file data received, before compression; -1 if unknown
	CPUSeconds    float64       // user and system time of the process
	PeakRSSBytes  int64         // peak resident memory
	From          map[int]int64 `json:",omitempty"` // bytes read from each member, if the system counts them
}

// A System implements one member of a swarm for one distribution tool. Its methods are called
// sequentially, except that other methods may be called while Fetch runs.
type System interface {
	// Open starts to listen, and to serve if the member is the seed.
	Open(s Spec) (addr, id string, err error)
	// Connect provides the addresses of the other members.
	Connect(others []Address) error
	// Fetch returns when the complete file is in Spec.Dir. It may call tell at any time.
	Fetch(ctx context.Context, tell func(Notice)) error
	Stats() (Stats, error)
	Close() error
}

// Main runs a member until the harness orders it to exit, and returns the exit code.
func Main(s System) int {
	var spec Spec
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "this program is started by the harness: go run . in artifacts/bench")
		return 2
	}
	if err := json.Unmarshal([]byte(os.Args[1]), &spec); err != nil {
		fmt.Fprintln(os.Stderr, "argument:", err)
		return 2
	}
	m := &member{system: s, spec: spec, out: json.NewEncoder(os.Stdout)}
	if err := m.run(os.Stdin); err != nil {
		m.tell(Notice{At: "failed", Text: err.Error()})
		return 1
	}
	return 0
}

type member struct {
	system  System
	spec    Spec
	started float64 // CPU seconds at "go"

	mu  sync.Mutex // guards out
	out *json.Encoder
}

func (m *member) tell(n Notice) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.out.Encode(n) // fails only if the harness has exited
}

func (m *member) run(in io.Reader) error {
	addr, id, err := m.system.Open(m.spec)
	if err != nil {
		return errors.Join(err, m.system.Close())
	}
	m.tell(Notice{At: "open", Addr: addr, ID: id})
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	orders := bufio.NewScanner(in)
	orders.Buffer(nil, 1<<20)
	for orders.Scan() {
		var o Order
		if err := json.Unmarshal(orders.Bytes(), &o); err != nil {
			return err
		}
		if o.Do == "leave" {
			break
		}
		if err := m.handleOrder(ctx, o); err != nil {
			return fmt.Errorf("%s: %w", o.Do, err)
		}
	}
	cancel()
	return errors.Join(orders.Err(), m.system.Close())
}

func (m *member) handleOrder(ctx context.Context, o Order) error {
	switch o.Do {
	case "connect":
		if err := m.system.Connect(o.Peers); err != nil {
			return err
		}
		m.tell(Notice{At: "ready"})
	case "go":
		m.started = CPUSeconds()
		go m.fetch(ctx)
	case "stats":
		s, err := m.system.Stats()
		if err != nil {
			return err
		}
		if s.CPUSeconds == 0 {
			s.CPUSeconds = CPUSeconds() - m.started
		}
		if s.PeakRSSBytes == 0 {
			s.PeakRSSBytes = PeakRSS("self")
		}
		m.tell(Notice{At: "stats", Stats: &s})
	default:
		return errors.New("unknown command")
	}
	return nil
}

// fetch runs the system's Fetch method and reports the result to the harness. On a seed, which has
// nothing to download, Fetch only forwards the system's events to the harness.
func (m *member) fetch(ctx context.Context) {
	err := m.system.Fetch(ctx, m.tell)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		m.tell(Notice{At: "failed", Text: err.Error()})
	default:
		m.tell(Notice{At: "done"})
	}
}

// CPUSeconds returns the user and system time of this process.
func CPUSeconds() float64 {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0 // cannot fail for SELF
	}
	return Seconds(u.Utime) + Seconds(u.Stime)
}

// CPUSecondsOf returns the user and system time of another process, or zero if it has exited.
func CPUSecondsOf(pid int) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// The second field is the program's name in parentheses, and may contain any character.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	const utime, stime, perSecond = 14 - 3, 15 - 3, 100 // USER_HZ is 100 on all platforms that Go supports
	if len(fields) <= stime {
		return 0
	}
	user, err1 := strconv.ParseFloat(fields[utime], 64)
	system, err2 := strconv.ParseFloat(fields[stime], 64)
	if err1 != nil || err2 != nil {
		return 0
	}
	return (user + system) / perSecond
}

// Seconds converts a time value from getrusage to seconds.
func Seconds(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }

// PeakRSS returns the peak resident memory of a process in bytes, or zero if the process has
// exited. It does not use getrusage, because that value includes the memory that the parent process
// used before the fork.
func PeakRSS(pid string) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%s/status", pid)) // empty if the process has exited
	_, peak, _ := strings.Cut(string(status), "\nVmHWM:")
	var kb int64
	if _, err := fmt.Sscan(peak, &kb); err != nil {
		return 0
	}
	return kb << 10
}
