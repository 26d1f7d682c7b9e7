package node

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const modulePath = "github.com/starling-swarm/starling/"

// layerNames lists the layers from the lowest to the highest.
var layerNames = []string{"base", "logic", "adapter", "service", "runtime", "composition", "simulator", "command"}

// An importRule is one line of testdata/layers.txt.
type importRule struct {
	layer    int      // index in layerNames
	siblings []string // packages of the same layer that may be imported
}

func readImportRules(t *testing.T) map[string]importRule {
	text, err := os.ReadFile("testdata/layers.txt")
	require.NoError(t, err)
	rules := map[string]importRule{}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) > 0 && f[0] != "#" {
			require.Greater(t, len(f), 1, line)
			require.Contains(t, layerNames, f[1], line)
			require.NotContains(t, rules, f[0], "listed twice")
			rules[f[0]] = importRule{slices.Index(layerNames, f[1]), f[2:]}
		}
	}
	return rules
}

// owners maps a library to the only packages that may import it, separated by spaces.
var owners = map[string]string{
	"github.com/libp2p/":              "artifacts/p2p",
	"github.com/hashicorp/memberlist": "gossip",
	"github.com/hashicorp/raft":       "consensus consensus/hostile",
	"github.com/theupdateframework/":  "artifacts/trust",
	"github.com/PlakarKorp/":          "artifacts/bundle",
	"github.com/spf13/cobra":          "cmd/internal/cli/... cmd/netsim",
	"charm.land/bubbletea/":           "cmd/internal/tree",
	"charm.land/cvt":                  "cmd/internal/tree/terminaltest",
	"github.com/charmbracelet/":       "cmd/internal/tree",
	"github.com/pelletier/":           "cmd/internal/lockfile",
	"github.com/CycloneDX/":           "cmd/internal/sbom cmd/package/packager",
	"github.com/package-url/":         "cmd/internal/sbom cmd/package/packager",
	"golang.org/x/mod/":               "cmd/internal/lockfile cmd/package/packager",
	"go.yaml.in/":                     "artifacts/yamlfile cmd/internal/compose node/install/internal/composefile",
	"github.com/secure-systems-lab/":  "artifacts/trust",
	"github.com/hashicorp/mdns":       "node/internal/peers/dnssd",
	"github.com/godbus/":              "node/internal/machine/systemd",
	"github.com/coreos/go-systemd/":   "node/internal/machine/systemd",
	"github.com/prometheus/":          "node/internal/metrics/exposition",
	"github.com/compose-spec/":        "cmd/internal/compose node/install/internal/composefile",
	"pault.ag/go/debian/":             "artifacts/syspkg cmd/package/packager",
	"github.com/moby/sys/":            "artifacts/store node/install/internal/databackup node/internal/machine/localfs",
	"rsc.io/qr":                       "cmd/internal/ui",
	"github.com/miekg/dns":            "node/internal/peers/dnssd",
}

type goPackage struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T, args ...string) []goPackage {
	out, err := exec.Command("go", append([]string{"list", "-json=ImportPath,Imports"}, args...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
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

// commandTree is the only package that imports command groups.
const commandTree = "cmd/internal/cli/rootcmd"

// isCommandGroup reports whether a package implements commands of starling.
func isCommandGroup(name string) bool {
	return strings.HasPrefix(name, "cmd/internal/cli/") && strings.HasSuffix(name, "cmd")
}

func TestImportsFollowLayers(t *testing.T) {
	rules := readImportRules(t)
	unused := maps.Clone(rules)
	for _, p := range packages(t, modulePath+"...") {
		name := strings.TrimPrefix(p.ImportPath, modulePath)
		rule, known := rules[name]
		require.True(t, known, "add package %s to testdata/layers.txt, at the lowest possible layer", name)
		delete(unused, name)
		for _, i := range p.Imports {
			checkOwner(t, name, i)
			to, ours := strings.CutPrefix(i, modulePath)
			if !ours {
				continue
			}
			assert.False(t, isCommandGroup(to) && name != commandTree && name+" "+to != "cmd/starling "+commandTree,
				"%s must not import the command package %s: move the shared code into a package below the commands", name, to)
			layer := rules[to].layer
			pure := rule.layer <= slices.Index(layerNames, "logic")
			assert.True(t, layer < rule.layer || layer == rule.layer && (pure || slices.Contains(rule.siblings, to)),
				"%s (%s) must not import %s (%s): declare an interface instead", name, layerNames[rule.layer], to, layerNames[layer])
		}
	}
	require.Empty(t, unused, "testdata/layers.txt lists packages that do not exist")
}

// The logic layer has no goroutines, clocks or I/O. It may use the types and constants of package time.
func TestLogicIsPure(t *testing.T) {
	clocks := []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}
	checked := 0
	for name, rule := range readImportRules(t) {
		if layerNames[rule.layer] != "logic" {
			continue
		}
		files, err := filepath.Glob(filepath.Join("..", name, "*.go"))
		require.NoError(t, err)
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			require.NoError(t, err)
			checked++
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s starts a goroutine", path)
				case *ast.ImportSpec:
					assert.NotContains(t, []string{`"os"`, `"os/exec"`, `"net"`, `"net/http"`, `"syscall"`}, n.Path.Value, path)
				case *ast.SelectorExpr:
					if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" {
						assert.NotContains(t, clocks, n.Sel.Name, "%s reads the clock", path)
					}
				}
				return true
			})
		}
	}
	require.NotZero(t, checked)
}

func checkOwner(t *testing.T, name, imported string) {
	require.NotEqual(t, "github.com/libp2p/go-libp2p", imported, "the root package links QUIC, WebRTC and fx")
	for lib, owner := range owners {
		if strings.HasPrefix(imported, lib) {
			owns := func(pattern string) bool {
				tree, isTree := strings.CutSuffix(pattern, "/...")
				return name == tree || isTree && strings.HasPrefix(name, tree+"/")
			}
			assert.True(t, slices.ContainsFunc(strings.Fields(owner), owns), "%s imports %s, which only %s may import", name, imported, owner)
		}
	}
}

// TestDaemonIsLean checks that starlingd links neither operator tools nor unused transports.
func TestDaemonIsLean(t *testing.T) {
	for _, p := range packages(t, "-deps", modulePath+"cmd/starlingd") {
		for _, no := range []string{"quic-go", "pion/", "webtransport", "go.uber.org/fx", "spf13/cobra", "cyclonedx", "packageurl", "charm", "bubbletea", "archive/zip", "ulikunitz/", "mikelolasagasti/", "pierrec/", "sorairolake/", "starling-swarm/starling/netsim", "starling/node/operator", "github.com/libp2p/go-libp2p\x00"} {
			require.NotContains(t, p.ImportPath+"\x00", no, "starlingd must not link it")
		}
	}
}
