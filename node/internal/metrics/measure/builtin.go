package measure

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bounded"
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
func (b *Collector) collectBuiltin(ctx context.Context, components func() []string) error {
	machine, read := &linux{root: b.cfg.Root}, time.Time{}
	return repeat(ctx, b.cfg.Machine.Every, func(now time.Time) {
		if now.Sub(read) >= factsEvery {
			facts := machine.facts()
			maps.Copy(facts, b.OwnFacts)
			b.mu.Lock()
			b.facts, read = facts, now
			b.mu.Unlock()
		}
		values := machine.values()
		b.disk(values)
		b.restarts(now, components(), values)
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

// maxKernelFile limits how much of a kernel file is read. All needed data is near the start.
const maxKernelFile = 8 << 10

// linux reads system metrics from the kernel; see proc(5) and the kernel's ABI documents
// sysfs-class-thermal, -hwmon and -power. Machines differ, so unreadable metrics are omitted. It is
// not safe for concurrent use.
type linux struct {
	root       string
	busy, idle float64 // ticks of all CPUs at the previous reading
}

// text returns the trimmed content of a file, or "" if it cannot be read.
func (l *linux) text(name ...string) string {
	data, err := bounded.ReadHead(filepath.Join(l.root, path.Join(name...)), maxKernelFile)
	if err != nil { // for example, a sensor that is powered off
		return ""
	}
	return strings.Trim(string(data), " \t\n\x00")
}

func (l *linux) number(name ...string) (float64, bool) {
	n, err := strconv.ParseInt(l.text(name...), 10, 64)
	return float64(n), err == nil
}

func (l *linux) glob(pattern string) []string {
	found, _ := fs.Glob(os.DirFS(l.root), pattern) // fails only for a malformed pattern
	return found
}

// lineAfter finds the first line of text that starts with the given prefix, and returns the rest of
// that line.
func lineAfter(text, begin string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n"+begin)
	rest, _, _ = strings.Cut(rest, "\n")
	return strings.TrimSpace(rest)
}

// numbers parses the unsigned integers at the start of text.
func numbers(text string) (out []float64) {
	for word := range strings.FieldsSeq(text) {
		n, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			break
		}
		out = append(out, float64(n))
	}
	return out
}

func (l *linux) values() map[string]float64 {
	out := map[string]float64{}
	for name, read := range map[string]func() (float64, bool){cpuPercent: l.cpu, memoryPercent: l.memory, temperature: l.temperature, batteryPercent: l.battery} {
		if value, known := read(); known {
			out[name] = value
		}
	}
	return out
}

// cpu returns the utilization of all cores since the previous reading, in percent.
func (l *linux) cpu() (float64, bool) {
	t := numbers(lineAfter(l.text("proc/stat"), "cpu ")) // user nice system idle iowait irq softirq steal; user includes guest time
	if len(t) < 8 {
		return 0, false
	}
	busy, idle := t[0]+t[1]+t[2]+t[5]+t[6]+t[7], t[3]+t[4]
	worked, rested, first := busy-l.busy, max(0, idle-l.idle), l.busy+l.idle == 0 // iowait can decrease
	l.busy, l.idle = busy, idle
	return 100 * worked / (worked + rested), !first && worked >= 0 && worked+rested > 0
}

// memory returns the percentage of memory that is not available without swapping.
func (l *linux) memory() (float64, bool) {
	info := l.text("proc/meminfo")
	total, free := numbers(lineAfter(info, "MemTotal:")), numbers(lineAfter(info, "MemAvailable:"))
	if len(total) == 0 || len(free) == 0 || total[0] == 0 {
		return 0, false
	}
	return 100 * (1 - free[0]/total[0]), true
}

// temperature returns the temperature of the hottest thermal zone or, if there is none, of the
// hottest hwmon sensor.
func (l *linux) temperature() (float64, bool) {
	for _, pattern := range []string{"sys/class/thermal/thermal_zone*/temp", "sys/class/hwmon/hwmon*/temp*_input"} {
		var all []float64
		for _, file := range l.glob(pattern) {
			// Disconnected sensors report implausible values. A Jetson's PMIC always reports 100
			// °C.
			if milli, ok := l.number(file); ok && milli > -100_000 && milli < 200_000 && l.text(path.Dir(file), "type") != "PMIC-Die" {
				all = append(all, milli/1000)
			}
		}
		if len(all) > 0 {
			return slices.Max(all), true
		}
	}
	return 0, false
}

// battery returns the mean charge of the system batteries. It ignores peripherals such as gamepads.
func (l *linux) battery() (float64, bool) {
	sum, n := 0.0, 0.0
	for _, dir := range l.glob("sys/class/power_supply/*") {
		if l.text(dir, "type") != "Battery" || l.text(dir, "scope") == "Device" || l.text(dir, "present") == "0" {
			continue
		}
		percent, known := l.number(dir, "capacity")
		for _, unit := range []string{"energy", "charge"} {
			if known {
				break
			}
			now, has := l.number(dir, unit+"_now")
			full, _ := l.number(dir, unit+"_full")
			percent, known = 100*now/full, has && full > 0
		}
		if known {
			sum, n = sum+min(max(percent, 0), 100), n+1
		}
	}
	return sum / n, n > 0
}

// facts returns the system's versions. They contain no serial numbers, so identical machines have
// equal facts.
func (l *linux) facts() map[string]string {
	const dmi, tree = "sys/class/dmi/id", "sys/firmware/devicetree/base"
	release := cmp.Or(l.text("etc/os-release"), l.text("usr/lib/os-release"))
	tegra, _, _ := strings.Cut(strings.TrimPrefix(l.text("etc/nv_tegra_release"), "# "), ", GCID")
	out := map[string]string{
		"system":   strings.Trim(cmp.Or(lineAfter(release, "PRETTY_NAME="), lineAfter(release, "NAME=")), `"'`),
		"kernel":   l.text("proc/sys/kernel/osrelease"),
		"hardware": cmp.Or(l.text(tree, "model"), strings.TrimSpace(l.text(dmi, "sys_vendor")+" "+l.text(dmi, "product_name"))),
		"firmware": cmp.Or(l.text(dmi, "bios_version"), l.text(tree, "chosen/bootloader/version"), l.text(tree, "chosen/u-boot,version"), tegra),
		"drivers":  l.drivers(),
	}
	for name, fact := range out {
		out[name] = truncateFact(human.OneLine(fact, maxKernelFile))
	}
	maps.DeleteFunc(out, func(_, fact string) bool { return fact == "" })
	return out
}

// drivers lists the loaded out-of-tree and proprietary kernel modules. Other modules are omitted,
// because the kernel release already identifies them.
func (l *linux) drivers() string {
	var all []string
	modules := l.glob("sys/module/*")
	for _, dir := range modules {
		if strings.ContainsAny(l.text(dir, "taint"), "OP") {
			all = append(all, strings.TrimSpace(path.Base(dir)+" "+cmp.Or(l.text(dir, "version"), human.Clip(l.text(dir, "srcversion"), 8))))
		}
	}
	if len(all) == 0 && len(modules) > 0 {
		return "the kernel's own" // compared between robots, so all builds must use the same text
	}
	return strings.Join(all, ", ")
}
