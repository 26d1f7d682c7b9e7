package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/user"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

// RewriteConfig replaces a configuration file and keeps its file mode. It also removes the daemon's
// last-known-good copy of the file, so that the daemon cannot fall back to the old settings.
func RewriteConfig(path string, data []byte) error {
	last := daemon.LastGood(path)
	if err := safefile.Replacing(last, safefile.HiddenPrefix, func() error { return os.Remove(last) }); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return safefile.Write(path, data, info.Mode().Perm())
}

// AllowGroup sets api_group in a configuration.
func AllowGroup(text []byte, group string) ([]byte, error) {
	if _, err := user.LookupGroup(group); err != nil {
		return nil, problem.New(api.Usage, "sudo groupadd --system "+human.ShellQuote(group)+", then run the command again", "group %s does not exist on this machine", group)
	}
	return config.Set(text, config.Word(group), "api_group")
}

// suspendNote is the configuration text that suspends installs, so that the node does not start a
// second program on the robot. The node remains a swarm member, but installs nothing until the user
// adopts a unit.
const suspendNote = "# Another service may control this robot. To enable updates, run: starling adopt UNIT\nbase: true\n"

// formerSuspendNote is the suspendNote that earlier versions wrote.
const formerSuspendNote = "# Something drives this robot already. Nothing is installed before: starling adopt UNIT\nbase: true\n"

// cutSuspendNote returns a configuration without its suspendNote, and reports whether it had one.
func cutSuspendNote(text []byte) ([]byte, bool) {
	for _, note := range []string{suspendNote, formerSuspendNote} {
		if before, after, found := bytes.Cut(text, []byte(note)); found {
			return bytes.Join([][]byte{before, after}, nil), true
		}
	}
	return text, false
}

// suspendInstalls stops the node from installing releases. It adds suspendNote, which sets "base:
// true", to the configuration file. If the note cannot be added, for example because the file
// already has the key "base", suspendInstalls only sets that key to true.
func suspendInstalls(file string) error {
	text, err := config.ReadFile(file)
	if _, suspended := cutSuspendNote(text); err != nil || suspended {
		return err
	}
	want, err := config.Parse(text)
	if err != nil {
		return err
	}
	want.Base = true
	// The note cannot come first in a file that starts with "---". It cannot be added at all if the
	// file already sets base.
	for _, with := range []string{suspendNote + string(text), string(text) + "\n" + suspendNote} {
		if ParsesAs(with, want) {
			return RewriteConfig(file, []byte(with))
		}
	}
	with, err := config.Set(text, "true", "base")
	if err != nil {
		return err
	}
	return RewriteConfig(file, with)
}

// ConfigFormat encodes a configuration in canonical form.
var ConfigFormat = yamlfile.Format{Settings: true}

// ParsesAs reports whether text parses as a configuration with the same settings as the
// configuration want.
func ParsesAs(text string, want *config.Config) bool {
	got, err := config.Parse([]byte(text))
	return err == nil && bytes.Equal(ConfigFormat.Encode(got), ConfigFormat.Encode(want))
}

// resumeInstalls lets the node install releases again, and configures the component's releases to
// run in the given systemd unit. If unit is empty, the node runs the releases directly.
func resumeInstalls(file, component, unit string) error {
	text, err := config.ReadFile(file)
	if err != nil {
		return err
	}
	text, _ = cutSuspendNote(text)
	if unit != "" {
		if text, err = config.Set(text, config.Word(unit), "components", component, "unit"); err != nil {
			return err
		}
	}
	cfg, err := config.Parse(text)
	if err == nil && cfg.Base {
		text, err = config.Set(text, "false", "base")
	}
	if err != nil {
		return err
	}
	return RewriteConfig(file, text)
}

// SetConfigKey sets one key of a configuration file. It leaves the file alone if the key has that value.
func SetConfigKey(file, value string, key ...string) error {
	old, err := config.ReadFile(file)
	if err != nil {
		return err
	}
	text, err := config.Set(old, value, key...)
	if err != nil || bytes.Equal(text, old) {
		return err
	}
	return RewriteConfig(file, text)
}

// Network holds the network settings that a new configuration gets.
type Network struct {
	Profile, Listen, Advertise string
}

// hostName matches a DNS name whose last label is not a number.
var hostName = regexp.MustCompile(`^([\w-]+\.)*[\w-]*[A-Za-z][\w-]*\.?$`)

// YAML validates the settings and returns them as lines of a configuration file.
func (o *Network) YAML() (string, error) {
	switch o.Profile {
	case "lan", "mesh", "narrow":
	case "local":
		o.Listen = cmp.Or(o.Listen, "127.0.0.1:0")
	default:
		return "", problem.Usage(fmt.Sprintf("invalid --profile %q: expected lan, mesh, narrow or local", o.Profile))
	}
	var b strings.Builder
	if o.Profile != "lan" {
		fmt.Fprintf(&b, "profile: %s\n", o.Profile)
	}
	if o.Listen != "" {
		host, ports, err := o.listeners()
		if err != nil {
			return "", err
		}
		if _, err := netip.ParseAddr(host); err != nil && host != "" && !hostName.MatchString(host) {
			return "", problem.Usage(fmt.Sprintf("invalid --listen %q: expected an IP address or a host name of this machine; to choose ports, set \"listen\" in the configuration file", o.Listen))
		}
		fmt.Fprintf(&b, "listen: {gossip: %q, bulk: %q, control: %q}\n", net.JoinHostPort(host, ports[0]), net.JoinHostPort(host, ports[1]), net.JoinHostPort(host, ports[2]))
		if ip := net.ParseIP(host); o.Advertise == "" && ip != nil && !ip.IsUnspecified() {
			o.Advertise = host
		}
	}
	if o.Advertise != "" {
		if ip, err := netip.ParseAddr(o.Advertise); err != nil || ip.IsUnspecified() || ip.IsMulticast() {
			return "", problem.Usage(fmt.Sprintf("invalid --advertise %q: expected an IP address without a port; for a DNS name, set \"network.addresses\" in the configuration file", o.Advertise))
		}
		fmt.Fprintf(&b, "advertise: %q\n", o.Advertise)
	}
	return b.String(), nil
}

// listeners returns the host of --listen, and its ports for gossip, bulk and control traffic.
func (o *Network) listeners() (host string, ports [3]string, err error) {
	host, port, err := net.SplitHostPort(o.Listen)
	switch {
	case err != nil: // the flag has no port
		return strings.Trim(o.Listen, "[]"), [3]string{"7946", "7947", "7948"}, nil
	case port != "0":
		return "", ports, problem.Usage(fmt.Sprintf("invalid --listen %q: expected HOST, or HOST:0 for any free ports (a node needs three ports, so a single port cannot be set)", o.Listen))
	}
	return host, [3]string{"0", "0", "0"}, nil
}

// Overridden lists the address flags that were given, but for which cfg has another value. Each flag has
// the name of its key in the configuration.
func (o *Network) Overridden(cfg *config.Config) []string {
	var flags []string
	if host, ports, err := o.listeners(); o.Listen != "" && (err != nil || cfg.Listen.Gossip != net.JoinHostPort(host, ports[0])) {
		flags = append(flags, "listen")
	}
	if o.Advertise != "" && cfg.Advertise != o.Advertise {
		flags = append(flags, "advertise")
	}
	return flags
}
