package measure

import (
	"cmp"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/node/internal/text"
)

// maxKernelFile bounds what is read of one: all that is wanted stands at their beginnings.
const maxKernelFile = 8 << 10

// linux reads what the kernel tells (proc(5), and sysfs-class-thermal, -hwmon and -power in its ABI documentation).
// Machines differ in what they have, so what cannot be read is left out. One goroutine owns it.
type linux struct {
	root       string
	busy, idle float64 // ticks of all processors, at the reading before
}

// text is a file's, without what ends it; empty if there is none.
func (l *linux) text(name ...string) string {
	f, err := os.Open(filepath.Join(l.root, path.Join(name...)))
	if err != nil {
		return ""
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxKernelFile))
	if err != nil { // a sensor that is off
		return ""
	}
	return strings.Trim(string(data), " \t\n\x00")
}

func (l *linux) number(name ...string) (float64, bool) {
	n, err := strconv.ParseInt(l.text(name...), 10, 64)
	return float64(n), err == nil
}

func (l *linux) glob(pattern string) []string {
	found, _ := fs.Glob(os.DirFS(l.root), pattern) // only a bad pattern is an error
	return found
}

// after is what follows the beginning of a line.
func after(text, begin string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n"+begin)
	rest, _, _ = strings.Cut(rest, "\n")
	return strings.TrimSpace(rest)
}

// numbers are those that text begins with.
func numbers(text string) (out []float64) {
	for _, word := range strings.Fields(text) {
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

// cpu is the share of all cores since the reading before.
func (l *linux) cpu() (float64, bool) {
	t := numbers(after(l.text("proc/stat"), "cpu ")) // user nice system idle iowait irq softirq steal; guests are in user
	if len(t) < 8 {
		return 0, false
	}
	busy, idle := t[0]+t[1]+t[2]+t[5]+t[6]+t[7], t[3]+t[4]
	worked, rested, first := busy-l.busy, max(0, idle-l.idle), l.busy+l.idle == 0 // iowait may go down
	l.busy, l.idle = busy, idle
	return 100 * worked / (worked + rested), !first && worked >= 0 && worked+rested > 0
}

// memory is the share that cannot be had without swapping.
func (l *linux) memory() (float64, bool) {
	info := l.text("proc/meminfo")
	total, free := numbers(after(info, "MemTotal:")), numbers(after(info, "MemAvailable:"))
	if len(total) == 0 || len(free) == 0 || total[0] == 0 {
		return 0, false
	}
	return 100 * (1 - free[0]/total[0]), true
}

// temperature is the hottest of the thermal zones, or without any of the other sensors.
func (l *linux) temperature() (float64, bool) {
	for _, pattern := range []string{"sys/class/thermal/thermal_zone*/temp", "sys/class/hwmon/hwmon*/temp*_input"} {
		var all []float64
		for _, file := range l.glob(pattern) {
			// Sensors that are not connected say what no board survives. A Jetson's PMIC says 100 whatever it is.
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

// battery is the mean of those that drive the machine: not that of a gamepad.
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

// facts are equal on machines that were set up alike: none has a serial number.
func (l *linux) facts() map[string]string {
	const dmi, tree = "sys/class/dmi/id", "sys/firmware/devicetree/base"
	release := cmp.Or(l.text("etc/os-release"), l.text("usr/lib/os-release"))
	tegra, _, _ := strings.Cut(strings.TrimPrefix(l.text("etc/nv_tegra_release"), "# "), ", GCID")
	out := map[string]string{
		"system":   strings.Trim(cmp.Or(after(release, "PRETTY_NAME="), after(release, "NAME=")), `"'`),
		"kernel":   l.text("proc/sys/kernel/osrelease"),
		"hardware": cmp.Or(l.text(tree, "model"), strings.TrimSpace(l.text(dmi, "sys_vendor")+" "+l.text(dmi, "product_name"))),
		"firmware": cmp.Or(l.text(dmi, "bios_version"), l.text(tree, "chosen/bootloader/version"), l.text(tree, "chosen/u-boot,version"), tegra),
		"drivers":  l.drivers(),
	}
	for name, fact := range out {
		out[name] = shortened(text.Plain(fact, maxKernelFile))
	}
	maps.DeleteFunc(out, func(_, fact string) bool { return fact == "" })
	return out
}

// drivers are the loaded modules that did not come with the kernel; the others go by its release.
func (l *linux) drivers() string {
	var all []string
	modules := l.glob("sys/module/*")
	for _, dir := range modules {
		if strings.ContainsAny(l.text(dir, "taint"), "OP") {
			all = append(all, strings.TrimSpace(path.Base(dir)+" "+cmp.Or(l.text(dir, "version"), text.Clip(l.text(dir, "srcversion"), 8))))
		}
	}
	if len(all) == 0 && len(modules) > 0 {
		return "the kernel's own"
	}
	return strings.Join(all, ", ")
}
