package node

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const modulePath = "github.com/starling-swarm/starling/"

// The layers, from the top: a package may import those of lower layers, and of its
// own where within says so.
const (
	leaf = iota
	machine
	adapter
	room // of the node: what it is composed of beside the adapters
	composition
	simulator
	command
)

var layers = map[string]int{
	"cmd/internal/tree": composition, "cmd/internal/tree/terminaltest": leaf, "artifacts/bounded": leaf,
	"artifacts/canonical": leaf, "artifacts/canonical/vector": leaf, "artifacts/durable": leaf, "artifacts/durable/durabletest": leaf, "artifacts/planted": leaf, "artifacts/executable": leaf, "artifacts/ordered": leaf, "artifacts/internal/noise": leaf, "artifacts/internal/processors": leaf, "artifacts/sums": leaf, "artifacts/human": leaf, "artifacts/manifest": leaf, "artifacts/envelope": leaf,
	"artifacts/wire": leaf, "artifacts/internal/tcp": leaf, "artifacts/internal/stripe": machine, "artifacts/internal/delay": machine, "node/internal/measure": room, "node/internal/pick": machine, "gossip/member": leaf, "consensus/order": leaf, "consensus/internal/stats": leaf, "consensus/order/ordertest": leaf,
	"artifacts/yamlfile": leaf, "artifacts/onlooker": leaf, "netsim/disk": leaf, "netsim/exact": leaf, "netsim/fabric": leaf, "netsim/scenario": leaf, "netsim/scenario/strict": leaf,
	"artifacts/schedule": machine, "artifacts/pace": machine, "artifacts/delta": machine, "consensus/rollout": machine, "node/update": machine,
	"artifacts": adapter, "artifacts/bundle": adapter, "artifacts/trust": adapter, "artifacts/store": adapter, "artifacts/store/storetest": adapter,
	"artifacts/p2p": adapter, "gossip": adapter, "consensus": adapter, "consensus/hostile": adapter, "node/install": adapter, "node/install/recordfile": adapter,
	"node/install/installtest": adapter, "node/join": adapter, "node/halt": adapter, "node/config": adapter, "node/internal/netif": adapter, "node/internal/nearby": adapter, "node/internal/netnstest": adapter, "cmd/internal/machines": leaf, "cmd/internal/badlink": leaf, "cmd/internal/archives": room, "cmd/internal/compose": room, "cmd/internal/contract": room,
	"node/internal/statedir": room, "node/internal/series": room, "node/internal/electorate": room, "node/internal/images": room, "node/internal/reports": room, "node/internal/verified": room, "node/internal/component": room, "node/internal/freeze": room, "node/internal/agent": room, "cmd/internal/deb": room, "node/internal/text": leaf, "node/internal/procgroup": leaf, "node/internal/systemd": adapter,
	"cmd/internal/linkemu": leaf, "cmd/internal/linkemu/linkemud": command,
	"cmd/internal/locks": room, "cmd/internal/phrase": room, "cmd/internal/plain": leaf, "cmd/internal/flagrules": leaf, "cmd/internal/unlocked": adapter,
	"node/evidence": adapter, "node/internal/logs": room, "node/internal/spool": room, "cmd/internal/preserved": composition,
	"node": composition, "node/api": composition, "node/daemon": composition, "node/operator": composition,
	"node/install/internal/composefile": adapter,
	"cmd/internal/eta":                  machine,
	"node/internal/own":                 machine,
	"node/audit":                        adapter, "node/internal/recorder": room, "cmd/internal/audited": composition,
	"node/internal/alert": machine, "node/internal/alerting": composition, "node/internal/exposition": composition,
	"cmd/internal/sight": composition, "cmd/internal/ui": composition,
	"netsim":       simulator,
	"cmd/starling": command, "cmd/starlingd": command, "cmd/netsim": command,
}

// within says which packages of one layer may still import each other.
var within = map[string][]string{
	"artifacts/store/storetest": {"artifacts/store"},
	"node/install":              {"node/internal/systemd", "node/install/internal/composefile"},
	"node/install/installtest":  {"node/install"},
	"node/internal/verified":    {"node/internal/statedir"},
	"node/internal/images":      {"node/internal/statedir", "node/internal/verified"},
	"node/internal/component":   {"node/internal/statedir", "node/internal/verified", "node/internal/images", "node/internal/agent"},
	"node/internal/measure":     {"node/internal/series"},
	"node/internal/freeze":      {"node/internal/statedir"},
	"node/internal/agent":       {"node/internal/statedir"},
	"node/evidence":             {"node/join"},
	"node/audit":                {"node/evidence"},
	"node/internal/recorder":    {"node/internal/verified"},
	"cmd/internal/preserved":    {"node"},
	"cmd/internal/sight":        {"node", "node/api"},
	"cmd/internal/ui":           {"node", "node/api", "cmd/internal/sight"},
	"node/api":                  {"node"},
	"node/operator":             {"node", "node/api"},
	"cmd/internal/tree":         {"node", "node/api", "cmd/internal/sight"},
	"node/daemon":               {"node", "node/api", "node/internal/alerting", "node/internal/exposition"},
	"node/internal/alerting":    {"node", "node/api"},
	"node/internal/exposition":  {"node", "node/api"},
}

// owners are the only packages that may name a library, with a space between them.
var owners = map[string]string{
	"github.com/libp2p/":              "artifacts/p2p",
	"github.com/hashicorp/memberlist": "gossip",
	"github.com/hashicorp/raft":       "consensus consensus/hostile",
	"github.com/theupdateframework/":  "artifacts/trust",
	"github.com/PlakarKorp/":          "artifacts/bundle",
	"github.com/spf13/cobra":          "cmd/starling cmd/netsim",
	"charm.land/":                     "cmd/internal/tree",
	"github.com/charmbracelet/":       "cmd/internal/tree cmd/internal/tree/terminaltest",
	"github.com/pelletier/":           "cmd/internal/locks",
	"golang.org/x/mod/":               "cmd/internal/locks",
	"go.yaml.in/":                     "artifacts/yamlfile cmd/internal/compose node/install/internal/composefile",
	"github.com/secure-systems-lab/":  "artifacts/trust",
	"github.com/hashicorp/mdns":       "node/internal/nearby",
	"github.com/godbus/":              "node/internal/systemd",
	"github.com/compose-spec/":        "cmd/internal/compose node/install/internal/composefile",
	"rsc.io/qr":                       "cmd/internal/ui",
	"github.com/miekg/dns":            "node/internal/nearby",
}

type goPackage struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T, args ...string) []goPackage {
	out, err := exec.Command("go", append([]string{"list", "-json=ImportPath,Imports"}, args...)...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		t.Fatalf("go list: %v\n%s", err, exit.Stderr)
	}
	require.NoError(t, err)
	var list []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return list
		} else {
			require.NoError(t, err)
		}
		list = append(list, p)
	}
}

// TestImportsPointOneWay keeps DESIGN's arrows: cmd → netsim → node → rooms →
// adapters → machines → leaves, and adapters that do not know each other.
func TestImportsPointOneWay(t *testing.T) {
	list := packages(t, modulePath+"...")
	require.NotEmpty(t, list)
	for _, p := range list {
		name := strings.TrimPrefix(p.ImportPath, modulePath)
		layer, known := layers[name]
		require.True(t, known, "package %s stands in no layer: add it to the table, at the lowest layer that it can have", name)
		for _, i := range p.Imports {
			checkOwner(t, name, i)
			to, ours := strings.CutPrefix(i, modulePath)
			if !ours {
				continue
			}
			ok := layers[to] < layer || (layer <= machine && layers[to] == layer)
			for _, w := range within[name] {
				ok = ok || w == to
			}
			require.True(t, ok, "%s imports %s: arrows point from commands to leaves, and adapters do not know each other; declare an interface instead", name, to)
		}
	}
}

func checkOwner(t *testing.T, name, imported string) {
	require.NotEqual(t, "github.com/libp2p/go-libp2p", imported, "the root package links QUIC, WebRTC and fx")
	for lib, owner := range owners {
		if strings.HasPrefix(imported, lib) {
			require.Contains(t, strings.Fields(owner), name, "only %s may import %s", owner, imported)
		}
	}
}

// TestDaemonIsLean keeps out of the robot's daemon what a robot does not need.
func TestDaemonIsLean(t *testing.T) {
	for _, p := range packages(t, "-deps", modulePath+"cmd/starlingd") {
		for _, no := range []string{"quic-go", "pion/", "webtransport", "go.uber.org/fx", "spf13/cobra", "charm", "bubbletea", "archive/zip", "ulikunitz/", "mikelolasagasti/", "pierrec/", "sorairolake/", "starling-swarm/starling/netsim", "github.com/libp2p/go-libp2p\x00"} {
			require.NotContains(t, p.ImportPath+"\x00", no, "starlingd must not link it")
		}
	}
}
