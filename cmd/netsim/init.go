package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/scenario"
	yaml "github.com/starling-swarm/starling/netsim/scenario/strict"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
)

// queryTimeout limits the total time of all requests to the node.
const queryTimeout = 30 * time.Second

func initCommand() *cobra.Command {
	var home, addr, out, component string
	cmd := &cobra.Command{
		Use: "init", Short: "Generate a scenario from your running swarm", Args: exactArgs(0),
		Long: `Generate a scenario in which your swarm installs its next release.

The command queries the node on this machine for the members with their models
and labels, the offline members, the image sizes, and the link rates measured
since the node started. It changes nothing in the swarm.`,
		Example: `  netsim init -o orchard.yaml
  netsim run orchard.yaml --advise`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			socket, err := socketOf(home, addr)
			if err != nil {
				return err
			}
			l, err := readLiveSwarm(cmd.Context(), socket, component)
			if err != nil {
				return fmt.Errorf("cannot query the node at %s: %w; to check that the node is running, run: starling status", socket, err)
			}
			text, err := l.scenario()
			if err != nil {
				return err
			}
			if out == "" {
				_, err = cmd.OutOrStdout().Write(text)
				return err
			}
			if err := writeNew(out, text); err != nil {
				return err
			}
			_, err = plain.Fprintf(cmd.OutOrStdout(), "Wrote %s. The comments at the top list the estimated values.\nhint: netsim run %s\n", out, human.ShellQuote(out))
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&home, "dir", "", "swarm `directory` (default $STARLING_HOME, or your only swarm)")
	f.StringVar(&addr, "addr", "", "API socket of any member's node, as unix:`PATH`")
	f.StringVarP(&out, "out", "o", "", "write the scenario to this new `file` (default standard output)")
	f.StringVar(&component, "component", manifest.DefaultComponent, "take the image sizes from this component")
	return cmd
}

func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return usagef("%s already exists: choose another file, or remove it", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// socketOf returns the API socket of the operator's node. It searches in the same way as the
// starling command.
func socketOf(home, addr string) (string, error) {
	if addr != "" {
		return strings.TrimPrefix(addr, "unix:"), nil
	}
	key, err := (&keyring{home: home}).find()
	if err == nil {
		_, err = os.Stat(filepath.Dir(key))
	}
	if err != nil {
		return "", usagef("found no swarm, or more than one: select one with --dir or --addr; to write a scenario manually, see: netsim help scenario")
	}
	return filepath.Join(config.StateDir(cmp.Or(strings.TrimSuffix(key, keyFile), ".")), "api.sock"), nil
}

func readLiveSwarm(ctx context.Context, socket, component string) (*liveSwarm, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c := api.Dial(socket)
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	releases, err := c.Releases(ctx)
	if err != nil {
		return nil, err
	}
	l := &liveSwarm{status: status, members: nodes.Nodes, component: component}
	var newest string
	for _, r := range releases.Releases {
		if r.Component == component && len(r.Variants) > 0 {
			newest = r.Digest.String()
		}
	}
	if newest == "" {
		return l, nil
	}
	doc, err := c.Document(ctx, join.ReleaseDocument, newest)
	if err == nil {
		l.newest, err = manifest.DecodeRelease(doc)
	}
	return l, err
}

// A liveSwarm is one node's view of its real swarm.
type liveSwarm struct {
	status    *node.Status
	members   []node.NodeView
	component string
	newest    *manifest.Release // nil if the node has no release of the component

	notes []string // comments for the top of the generated file
}

func (l *liveSwarm) note(format string, args ...any) {
	l.notes = append(l.notes, fmt.Sprintf("# "+format+"\n", args...))
}

// scenario returns the YAML of a scenario in which the swarm receives its next release.
func (l *liveSwarm) scenario() ([]byte, error) {
	profile := l.status.Transfer.Profile
	radio := cmp.Or(map[string]string{gossip.Mesh.String(): "wifi-mesh", gossip.Narrow.String(): "xbee-900"}[profile], "lan")
	l.note("For all keys, see: netsim help scenario")
	l.note("Estimated: radio %s, based on the profile. All machines are at one position. Soak times are short: set \"duration: 3d\" for the default soak times.", radio)
	s := &scenario.Scenario{
		Name: sanitizeName(l.status.Swarm, "swarm"), About: "The swarm installs its next release.", Duration: 6 * time.Hour,
		World:     scenario.World{Profile: profile, Control: scenario.Bytes(l.status.Transfer.MaxControl)},
		Operators: []scenario.Operator{{Name: "laptop", Radio: radio}},
		Story:     []scenario.Step{{After: &scenario.Condition{Event: scenario.Joined, Delay: 3 * time.Minute}, Ship: &scenario.Ship{Version: "next"}}},
		Expect:    scenario.Expect{Active: []scenario.Ref{"next"}},
	}
	groups := l.addFleet(s, radio)
	if len(groups) == 0 {
		return nil, errors.New("the swarm has no robots yet: add robots with starling invite; to write a scenario manually, see: netsim help scenario")
	}
	l.setRates(s, groups)
	s.Releases = []scenario.Release{{Version: "now", Installed: true}, l.nextRelease(s, groups)}
	s.Defaults()
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("cannot generate a valid scenario from this swarm: %w", err)
	}
	return append([]byte(strings.Join(l.notes, "")), yaml.Encode(s)...), nil
}

var noLetter = regexp.MustCompile(`[^a-z0-9._]+`)

// sanitizeName converts text to a name that is valid in a scenario. If the result does not start
// with a letter, sanitizeName prefixes it with the second argument.
func sanitizeName(text, otherwise string) string {
	w := strings.TrimLeft(noLetter.ReplaceAllString(strings.ToLower(text), "_"), "._")
	if w == "" || w[0] < 'a' {
		w = otherwise + w
	}
	return w[:min(len(w), 20)]
}

// maxLabelValues is the number of distinct values up to which a label is used for grouping. A label
// with more values probably identifies individual robots.
const maxLabelValues = 4

// groupLabels returns the labels of m that are used to group robots.
func (l *liveSwarm) groupLabels(m node.NodeView) map[string]string {
	labels := maps.Clone(m.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool {
		values := map[string]bool{}
		for i := range l.members {
			values[l.members[i].Labels[key]] = true
		}
		delete(values, "")
		return len(values) > maxLabelValues || !manifest.ValidName(key) || strings.HasPrefix(key, member.PinLabel("")) ||
			slices.Contains([]string{"model", "platform", "group", "phase", "running"}, key)
	})
	return labels
}

// addFleet adds the members to s and returns the robots of each group.
func (l *liveSwarm) addFleet(s *scenario.Scenario, radio string) (groups [][]node.NodeView) {
	var off, voters []string
	for _, m := range l.members {
		var name string
		switch {
		case m.Revoked || m.RoleValue() == member.Operator:
			continue
		case m.RoleValue() == member.Base:
			s.Base.Count, s.Base.Radio = s.Base.Count+1, radio
			name = fmt.Sprint("base-", s.Base.Count)
		default:
			model, labels := sanitizeName(m.Labels["model"], "robot"), l.groupLabels(m)
			i := slices.IndexFunc(s.Fleet, func(g scenario.Group) bool { return g.Model == model && maps.Equal(g.Labels, labels) })
			if i < 0 {
				i, groups = len(groups), append(groups, nil)
				s.Fleet = append(s.Fleet, scenario.Group{Name: fmt.Sprint(model, ".", i+1), Model: model, Labels: labels, Radio: radio})
			}
			name, groups[i] = s.Fleet[i].Robot(len(groups[i])), append(groups[i], m)
			s.Fleet[i].Count++
		}
		if m.Voter {
			voters = append(voters, name)
		}
		if !m.Online() {
			off = append(off, name)
		}
	}
	for i, robots := range groups {
		names := lists.Map(robots, func(m node.NodeView) string { return string(m.ID) })
		l.note("Group %s: %s.", s.Fleet[i].Name, strings.Join(names, " "))
	}
	if len(voters) > 0 {
		s.World.Voters = scenario.Voters{Count: len(voters), Prefer: new(scenario.Named(voters...))}
	}
	if len(off) > 0 {
		s.Faults = []scenario.Fault{{When: &scenario.Condition{Event: scenario.Joined}, Pick: new(scenario.Named(off...)), SwitchOff: &scenario.SwitchOff{}}}
		s.Expect.LeftBehind.Count = len(off)
	}
	return groups
}

// setRates gives each group the highest rate that was measured to any of its robots. Concurrent
// downloads share the link, so each measurement is a lower bound.
func (l *liveSwarm) setRates(s *scenario.Scenario, groups [][]node.NodeView) {
	for i, robots := range groups {
		var best int64
		for _, r := range l.status.Transfer.Measured {
			if slices.ContainsFunc(robots, func(m node.NodeView) bool { return string(m.ID) == r.Member }) {
				best = max(best, r.Up, r.Down)
			}
		}
		unit := int64(1e3)
		if 8*best >= 1e7 {
			unit = 1e6
		}
		s.Fleet[i].Up = scenario.Rate((8*best + unit - 1) / unit * unit)
		s.Operators[0].Up = max(s.Operators[0].Up, s.Fleet[i].Up)
	}
	if s.Operators[0].Up == 0 {
		l.note("Not measured: the link rates are the radio's defaults. The node measures rates only while it uploads an image.")
		return
	}
	l.note("Measured: \"up\" is the highest upload rate from this node to the group (or to any group, if there is no measurement). Concurrent downloads shared the link, so the real rate may be higher.")
	for i := range s.Fleet {
		s.Fleet[i].Up = cmp.Or(s.Fleet[i].Up, s.Operators[0].Up)
	}
}

// nextRelease returns a release with the same size as the newest real release.
func (l *liveSwarm) nextRelease(s *scenario.Scenario, groups [][]node.NodeView) scenario.Release {
	r := scenario.Release{Version: "next"}
	if l.newest == nil {
		l.note("Estimated: an image size of 1MiB, because this node has no release of %s. Set the size of the release named \"next\".", l.component)
		return r
	}
	l.note("The release named \"next\" has the size of %s, and shares no data with the installed release.", l.newest.Describe())
	size := func(v manifest.Variant) scenario.Bytes { return scenario.Bytes(min(v.Bytes>>10+1, 4<<20) << 10) }
	for i, g := range s.Fleet {
		at := slices.IndexFunc(l.newest.Variants, func(v manifest.Variant) bool { return v.Match["model"] == groups[i][0].Labels["model"] })
		v := l.newest.Variants[max(at, 0)]
		if len(l.newest.Variants) == 1 {
			r.Size = size(v)
		} else if !slices.ContainsFunc(r.Variants, func(have scenario.Variant) bool { return have.Model == g.Model }) {
			r.Variants = append(r.Variants, scenario.Variant{Model: g.Model, Size: new(size(v))})
		}
	}
	return r
}
