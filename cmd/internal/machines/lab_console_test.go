//go:build linux

package machines

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// A console records the output of a serial port. It is outside the guest, so a power cut loses none of it.
type console struct {
	mu      sync.Mutex
	lines   []consoleLine
	partial string
	grown   chan struct{} // holds a token if lines has grown
}

type consoleLine struct {
	text string
	at   time.Time
}

func newConsole() *console { return &console{grown: make(chan struct{}, 1)} }

func (c *console) Write(p []byte) (int, error) {
	c.mu.Lock()
	parts := strings.Split(c.partial+string(p), "\n")
	for _, text := range parts[:len(parts)-1] {
		c.lines = append(c.lines, consoleLine{strings.TrimSpace(text), time.Now()})
	}
	c.partial = parts[len(parts)-1]
	c.mu.Unlock()
	select {
	case c.grown <- struct{}{}:
	default:
	}
	return len(p), nil
}

// end returns the index of the next line.
func (c *console) end() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.lines)
}

// since returns the lines from an index on.
func (c *console) since(from int) []consoleLine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.lines[from:])
}

// matches returns the first group of pattern in each matching line, from an index on.
func (c *console) matches(from int, pattern *regexp.Regexp) (all []string) {
	for _, line := range c.since(from) {
		if m := pattern.FindStringSubmatch(line.text); m != nil {
			all = append(all, m[1])
		}
	}
	return all
}

// await waits for a matching line from an index on, and returns the index after it.
func (c *console) await(from int, pattern *regexp.Regexp, limit time.Duration) (next int, ok bool) {
	for timeout := time.After(limit); ; {
		for _, line := range c.since(from) {
			if from++; pattern.MatchString(line.text) {
				return from, true
			}
		}
		select {
		case <-c.grown:
		case <-timeout:
			return from, false
		}
	}
}

// tail returns the last n lines with their times.
func (c *console) tail(n int) string {
	var b strings.Builder
	for _, line := range c.since(max(c.end()-n, 0)) {
		fmt.Fprintln(&b, line.at.Format("15:04:05.000"), line.text)
	}
	return b.String()
}
