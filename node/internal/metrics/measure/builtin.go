package measure

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/metrics/extract"
)

// Names of the built-in metrics.
const (
	cpuPercent      = "cpu_percent"
	memoryPercent   = "memory_percent"
	diskPercent     = "disk_percent"
	diskFreeBytes   = "disk_free_bytes"
	temperature     = "temperature_celsius"
	batteryPercent  = "battery_percent"
	programRestarts = "program_restarts"
)

var builtinMetrics = []string{cpuPercent, memoryPercent, diskPercent, diskFreeBytes, temperature, batteryPercent, programRestarts}

const (
	// overrideFor is how long a built-in metric is suppressed after another source has provided it.
	// For example, the program knows the drive battery, while Linux may see a different one.
	overrideFor = time.Hour
	// factsEvery is how often the system facts are read.
	factsEvery = 10 * time.Minute
	// restartWindow is the period over which restarts are counted. An all-time total would mostly
	// reflect a robot's age.
	restartWindow = time.Hour
	// maxExits limits the recorded exits of one program. The oldest is dropped.
	maxExits = 4096
)

// collectBuiltin collects the built-in metrics until ctx ends.
func (b *Collector) collectBuiltin(ctx context.Context, components []string) error {
	machine, read := &linux{root: b.cfg.Root}, time.Time{}
	return repeat(ctx, b.cfg.Machine.Every, func(now time.Time) {
		if now.Sub(read) >= factsEvery {
			facts := machine.facts()
			b.mu.Lock()
			b.facts, read = facts, now
			b.mu.Unlock()
		}
		values := machine.values()
		b.disk(values)
		b.restarts(now, components, values)
		b.mu.Lock()
		maps.DeleteFunc(values, func(name string, _ float64) bool { return now.Sub(b.overriddenAt[name]) < overrideFor })
		b.mu.Unlock()
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if err := b.add(now, name, math.Round(values[name]*100)/100, missedReadings*b.cfg.Machine.Every); err != nil {
				b.cfg.Log.Warn("cannot store a built-in metric", "err", err)
			}
		}
	})
}

// disk measures disk usage as df does: blocks reserved for root count as neither free nor used.
func (b *Collector) disk(values map[string]float64) {
	var st unix.Statfs_t
	if err := unix.Statfs(b.cfg.Disk, &st); err != nil {
		b.cfg.Log.Debug("cannot measure the disk usage", "err", err) // the node's status already warns about this
		return
	}
	if used, free := float64(st.Blocks-st.Bfree), float64(st.Bavail); used+free > 0 {
		values[diskPercent], values[diskFreeBytes] = 100*used/(used+free), free*float64(st.Bsize)
	}
}

// Exited records an unexpected exit of a component's program.
func (b *Collector) Exited(now time.Time, component string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cfg.Root != "" {
		kept := b.exits[component]
		b.exits[component] = append(kept[max(0, len(kept)-maxExits+1):], now)
	}
}

// restarts counts the exits of the currently running releases within restartWindow.
func (b *Collector) restarts(now time.Time, components []string, values map[string]float64) {
	for _, c := range components {
		since := b.cfg.Series.RunningSince(now, c).Add(-time.Second) // Since returns the second after the switch
		b.mu.Lock()
		b.exits[c] = slices.DeleteFunc(b.exits[c], func(at time.Time) bool { return now.Sub(at) > restartWindow || at.Before(since) })
		n := float64(len(b.exits[c]))
		b.mu.Unlock()
		if values[programRestarts] += n; len(components) > 1 {
			values[extract.MetricName(programRestarts+"_"+c)] = n
		}
	}
}

// truncateFact limits a fact to maxFactBytes. A truncated fact ends in a hash, so that different
// facts stay distinct.
func truncateFact(fact string) string {
	if len(fact) <= maxFactBytes {
		return fact
	}
	more := " and more (" + manifest.Sum([]byte(fact)).Short() + ")"
	return human.Clip(fact, maxFactBytes-len(more)) + more
}
