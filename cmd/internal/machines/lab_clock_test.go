//go:build linux

package machines

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Machines share the kernel's wall clock, which no namespace can shift. libfaketime does not work
// either, because Go bypasses the C library, and rebuilding with a modified package time takes
// minutes. However, time.Now adds one constant to the kernel's seconds. Patching that constant in a
// copy of the binary moves its clock forward.

// wallEpoch is that constant: the seconds from 1885, the epoch of time.Time's wall clock, to 1970.
const wallEpoch = (85*365 + 20) * 24 * 60 * 60

// AdvanceClock makes the Starling programs on the given machines see a clock that is ahead of the
// host's by the given duration. The machines must be off. It works only on amd64, where the
// constant is stored contiguously in the machine code.
func (l *Lab) AdvanceClock(by time.Duration, all ...*Machine) {
	l.t.Helper()
	for _, name := range []string{"starling", "starlingd"} {
		path := "/usr/local/bin/" + name
		later := filepath.Join(runDir, fmt.Sprintf("%s-%d-%s", name, l.id, by))
		program, err := os.ReadFile(filepath.Join(base(os.Getenv(insideEnv)).programs(), path))
		if err == nil {
			err = moveClock(program, by)
		}
		if err == nil {
			err = os.WriteFile(later, program, 0o755)
		}
		if err != nil {
			l.t.Fatalf("move the clock of %s: %v", name, err)
		}
		for _, m := range all {
			if m.on() {
				l.t.Fatalf("%s is on", m.Name)
			}
			m.must(syscall.Mount(later, m.Path(path), "", syscall.MS_BIND, ""))
		}
	}
}

// moveClock patches wallEpoch in an ELF binary, in place.
func moveClock(program []byte, by time.Duration) error {
	f, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return err
	}
	symbols, err := f.Symbols()
	if err != nil {
		return err
	}
	for _, s := range symbols {
		if s.Name != "time.Now" {
			continue
		}
		text := f.Sections[s.Section]
		code := program[text.Offset+s.Value-text.Addr:][:s.Size]
		was := binary.LittleEndian.AppendUint32(nil, wallEpoch)
		if n := bytes.Count(code, was); n != 1 {
			return fmt.Errorf("time.Now has its epoch %d times, want once: this Go compiles it otherwise", n)
		}
		binary.LittleEndian.PutUint32(code[bytes.Index(code, was):], wallEpoch+uint32(by/time.Second))
		return nil
	}
	return errors.New("it has no time.Now")
}
