package ui

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

var update = flag.Bool("update", false, "write web/src/types.ts")

// The page's TypeScript types match what the server sends.
func TestTypesOfThePageAreCurrent(t *testing.T) {
	var out strings.Builder
	out.WriteString("// Written by `go test ./cmd/internal/ui -run TestTypes -update` from the Go types of the same names.\n\n")
	fmt.Fprintf(&out, "export type Mark = %q | %q | %q | %q | %q | %q;\n", viewmodel.Done, viewmodel.Idle, viewmodel.Waiting, viewmodel.Busy, viewmodel.Failed, viewmodel.Offline)
	fmt.Fprintf(&out, "\nexport const agentComponent = %q;\nexport const settingsComponent = %q;\n", manifest.AgentComponent, fleetconfig.Component)
	fmt.Fprintf(&out, "\nexport type Health = %q | %q | %q | %q | %q | %q;\n", node.HealthFailing, node.HealthOffline, node.HealthWarning, node.HealthUnknown, node.HealthUpdating, node.HealthHealthy)
	fmt.Fprintf(&out, "export type Verdict = %q | %q | %q | %q | %q;\n", node.VerdictHealthy, node.VerdictUpdating, node.VerdictResting, node.VerdictCaveat, node.VerdictProblem)
	out.WriteString("\nexport const statusNames: Record<string, string> = {\n")
	for s := range order.Superseded + 1 {
		fmt.Fprintf(&out, "  %s: %q,\n", s, terms.Status(s.String()))
	}
	out.WriteString("};\n")
	var todo []reflect.Type
	seen := map[reflect.Type]bool{}
	var name func(reflect.Type) string
	name = func(of reflect.Type) string {
		switch {
		case of == reflect.TypeFor[viewmodel.Mark](), of == reflect.TypeFor[node.Health](), of == reflect.TypeFor[node.Verdict]():
			return of.Name()
		case of == reflect.TypeFor[time.Time]() || of.Kind() == reflect.String:
			return "string"
		case of.Kind() == reflect.Bool:
			return "boolean"
		case of.Kind() == reflect.Pointer:
			return name(of.Elem())
		case of.Kind() == reflect.Slice && of.Elem() == reflect.TypeFor[*float32]():
			return "(number | null)[]"
		case of.Kind() == reflect.Slice:
			return name(of.Elem()) + "[]"
		case of.Kind() == reflect.Map:
			return "Record<string, " + name(of.Elem()) + "> | null"
		case of.Kind() != reflect.Struct:
			return "number"
		case !seen[of]:
			seen[of], todo = true, append(todo, of)
		}
		return of.Name()
	}
	for _, v := range []any{Hello{}, viewmodel.Change{}, viewmodel.Curves{}, Found{}, Wish{}, Job{}, Settings{}, SettingsChange{}, Selector{}, api.Problem{}, node.Explanation{}, node.MetricsView{}, node.Logs{}} {
		name(reflect.TypeOf(v))
	}
	for i := 0; i < len(todo); i++ {
		fmt.Fprintf(&out, "\nexport interface %s {\n", todo[i].Name())
		for _, f := range reflect.VisibleFields(todo[i]) {
			if key, omit, _ := strings.Cut(f.Tag.Get("json"), ","); key != "" && key != "-" {
				fmt.Fprintf(&out, "  %s%s: %s;\n", key, "?"[:min(1, len(omit))], name(f.Type))
			}
		}
		out.WriteString("}\n")
	}
	const path = "web/src/types.ts"
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(out.String()), 0o644))
	}
	is, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		t.Skip("a module that was downloaded has the built page, and not its sources")
	}
	require.NoError(t, err)
	require.Equal(t, out.String(), string(is), "run with -update")
}
