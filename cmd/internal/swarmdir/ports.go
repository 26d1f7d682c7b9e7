package swarmdir

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
)

// Only one node of a machine can have the default ports. Other operators' nodes that are configured
// with these ports add an offset, and keep it, because robots and invites store the ports.
const (
	offsetFile            = "port-offset"
	firstPort             = 7946 // for gossip; the bulk and control ports follow
	offsetStep, maxOffset = 10, 500
)

// SwarmVariable selects a swarm by name. It has two older uses: it sets the key "swarm" of a robot's
// configuration, and a robot passes it to its programs.
const SwarmVariable = "STARLING_SWARM"

// listenHosts returns the hosts of the gossip, bulk and control addresses, or nil unless h is an
// operator's directory with the default ports.
func (h Dir) listenHosts() (hosts []string) {
	cfg, err := config.Load(h.Path(OperatorFile), os.Environ())
	if err != nil {
		return nil // the node reports an invalid file
	}
	for i, addr := range []string{cfg.Listen.Gossip, cfg.Listen.Bulk, cfg.Listen.Control} {
		host, port, err := net.SplitHostPort(addr)
		if err != nil || port != strconv.Itoa(firstPort+i) {
			return nil
		}
		hosts = append(hosts, host)
	}
	return hosts
}

// portOffset returns the saved offset, or 0 if there is no valid offset.
func (h Dir) portOffset() int {
	data, _ := os.ReadFile(h.Path(offsetFile))
	if n, err := strconv.Atoi(strings.TrimSpace(string(data))); err == nil && n > 0 && n <= maxOffset {
		return n
	}
	return 0
}

func (h Dir) hasListened() bool { return !safefile.Missing(h.Path("node", "ports")) }

// NodeEnv returns the environment with which to load the node's configuration.
func (h Dir) NodeEnv() []string { return h.envAt(h.portOffset()) }

func (h Dir) envAt(offset int) []string {
	if safefile.Missing(h.Path(OperatorFile)) {
		return os.Environ()
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, SwarmVariable+"=") })
	if hosts := h.listenHosts(); hosts != nil && offset > 0 {
		for i, key := range []string{"GOSSIP", "BULK", "CONTROL"} {
			env = append(env, config.EnvPrefix+"LISTEN_"+key+"="+net.JoinHostPort(hosts[i], strconv.Itoa(firstPort+offset+i)))
		}
	}
	return env
}

// PortNote returns a sentence about the node's ports, or "" if they are as configured.
func (h Dir) PortNote() string {
	if port := firstPort + h.portOffset(); port != firstPort && h.listenHosts() != nil {
		return fmt.Sprintf("This node uses the ports %d to %d, because another swarm or program has the default ports. Open them in this laptop's firewall.", port, port+2)
	}
	return ""
}

// OnFreePorts calls run with the node's environment, and again with other ports for as long as the
// ports are in use. A node leaves the ports that it has used before only if it cannot open them. It
// never moves to the ports of another swarm of List, even if that swarm's node is stopped. run must
// call started when the node listens.
func (h Dir) OnFreePorts(run func(env []string, started func() error) error) error {
	if h.listenHosts() == nil {
		return run(h.NodeEnv(), func() error { return nil })
	}
	all, _ := List() // a service's user may have no configuration directory
	reserved, own := map[int]bool{}, h.portOffset()
	for _, s := range all {
		if s.Dir.hasListened() && s.Dir.listenHosts() != nil {
			reserved[s.Dir.portOffset()] = true
		}
	}
	reserved[own] = reserved[own] && !h.hasListened()
	err := node.ErrPortTaken
	for offset := own; offset <= maxOffset && errors.Is(err, node.ErrPortTaken); offset += offsetStep {
		if !reserved[offset] {
			err = run(h.envAt(offset), func() error {
				if offset == own {
					return nil
				}
				return safefile.Write(h.Path(offsetFile), fmt.Appendln(nil, offset), 0o600)
			})
		}
	}
	return err
}
