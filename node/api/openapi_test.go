package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const introduction = `Every node serves this API on a unix socket, ` + "`api.sock`" + ` in its directory:

    curl --unix-socket /var/lib/starling/api.sock http://localhost/v1/status

The socket's permissions control access. A request that changes the swarm carries a signature that the swarm verifies, or needs the operator's key.
The group set as ` + "`api_group`" + ` in robot.yaml may use every GET route, and the routes marked ` + "`x-group: true`" + `.

Routes and keys are only ever added, so clients must ignore unknown keys and values. An unknown key in a request is rejected.
A JSON request body is limited to 64 KiB. Strings may come from robots, so display them as plain text.`

// openapi.yaml matches the document generated from the routes, the Go types and their comments.
func TestOpenAPIIsCurrent(t *testing.T) {
	var told []string
	s := &schemas{t: t, comments: map[string]map[string]string{}, types: map[string]reflect.Type{}, made: map[string]object{}}
	paths, tags := object{}, []object{}
	for _, group := range []struct {
		name, text string
		routes     []route
	}{
		{"look", "Read-only requests.", lookRoutes},
		{"machine", "This machine, its program and its images.", machineRoutes},
		{"swarm", "Signed commands, and the functions of an operator's node.", swarmRoutes},
	} {
		tags = append(tags, object{{"name", group.name}, {"description", group.text}})
		for _, r := range group.routes {
			told = append(told, r.pattern)
			method, path, _ := strings.Cut(r.pattern, " ")
			if paths.get(path) == nil {
				paths = append(paths, entry{path, &object{}})
			}
			item := paths.get(path).(*object)
			*item = append(*item, entry{strings.ToLower(method), r.operation(s, group.name)})
		}
	}
	served := slices.DeleteFunc(New(nil, Options{}).mux.patterns, func(r string) bool { return r == "/" })
	require.ElementsMatch(t, served, told, "describe each route in openapi_routes_test.go")

	problem := object{{"description", problemText()}, {"content", content("application/problem+json", s.of(reflect.TypeFor[Problem]()))}}
	text := asYAML(t, object{
		{"openapi", "3.1.0"},
		{"info", object{{"title", "Starling's local API"}, {"version", "1"}, {"description", introduction}}},
		{"servers", []object{{{"url", "http://localhost"}, {"description", "Over the node's socket."}}}},
		{"security", []object{}}, {"tags", tags}, {"paths", paths},
		{"components", object{{"responses", object{{"Problem", problem}}}, {"schemas", s.made}}},
	})
	if *update {
		require.NoError(t, os.WriteFile("openapi.yaml", text, 0o644))
	}
	kept, err := os.ReadFile("openapi.yaml")
	require.NoError(t, err)
	require.True(t, bytes.Equal(text, kept), "openapi.yaml is out of date: go test ./node/api -run TestOpenAPI -update")
}

func problemText() string {
	text := "The body of every error response. More codes may be added, so treat an unknown code as a failure.\n\n| code | status | meaning |\n|---|---|---|\n"
	for _, c := range Codes()[1:] {
		text += fmt.Sprintf("| `%s` | %d | %s |\n", c.Code, c.HTTP, c.Meaning)
	}
	return text + "\nThe status of `usage` is 404 for a route, member, rollout, release or document that does not exist, and 413 for a body that is too large. " +
		"The status of `refused` is 403 for a request that the group may not send and for a cross-origin write, and 421 for a Host other than localhost or a loopback address."
}

func content(kind string, schema object, more ...entry) object {
	return object{{kind, append(object{{"schema", schema}}, more...)}}
}

func (r route) operation(s *schemas, tag string) object {
	op := object{{"operationId", r.id}, {"tags", []string{tag}}, {"summary", r.summary}, {"description", r.text}}
	if path, post := strings.CutPrefix(r.pattern, "POST "); post && slices.Contains(groupRoutes, path) {
		op = append(op, entry{"x-group", true})
	}
	var params []object
	for _, p := range r.params {
		params = append(params, p.describe(r.pattern))
	}
	if params != nil {
		op = append(op, entry{"parameters", params})
	}
	switch in := r.in.(type) {
	case nil:
	case octets:
		op = append(op, entry{"requestBody", append(in.describe(), entry{"required", true})})
	default:
		var example []entry
		if r.example != "" {
			example = object{{"example", json.RawMessage(r.example)}}
		}
		op = append(op, entry{"requestBody", object{{"required", true}, {"content", content("application/json", s.request(reflect.TypeOf(in)), example...)}}})
	}
	responses := object{{"200", r.success(s)}}
	if _, health := r.out.(Health); health {
		responses = append(responses, entry{"503", object{{"description", "The node is unhealthy."}, {"content", r.success(s).get("content")}}})
	}
	return append(op, entry{"responses", append(responses, entry{"default", object{{"$ref", "#/components/responses/Problem"}}})})
}

func (r route) success(s *schemas) object {
	switch out := r.out.(type) {
	case octets:
		return out.describe()
	case streamed:
		events, text := object{}, "Server-sent events, each with one line of JSON as its data; `x-events` has their schemas by name:"
		for _, e := range out {
			events = append(events, entry{e.key, s.of(reflect.TypeOf(e.value))})
			text += fmt.Sprintf(" `%s` is %s,", e.key, nameOf(reflect.TypeOf(e.value)))
		}
		text += " where `message` is an event without a name."
		return object{{"description", text}, {"content", content("text/event-stream", object{{"type", "string"}}, entry{"x-events", events})}}
	}
	return object{{"description", "Success."}, {"content", content("application/json", s.of(reflect.TypeOf(r.out)))}}
}

func (o octets) describe() object {
	const kind = "application/octet-stream"
	return object{{"description", o}, {"content", content(kind, object{{"type", "string"}, {"contentMediaType", kind}})}}
}

func (p param) describe(pattern string) object {
	in, schema := "query", object{{"type", p.kind}}
	if strings.Contains(pattern, "{"+p.name+"}") {
		in = "path"
	} else if p.name != strings.ToLower(p.name) {
		in = "header"
	}
	if p.kind == "integer" {
		schema = append(schema, entry{"minimum", 0})
	}
	if p.enum != nil {
		schema = append(schema, entry{"enum", p.enum})
	}
	return object{{"name", p.name}, {"in", in}, {"required", in == "path"}, {"description", p.text}, {"schema", schema}}
}

// An object is a JSON object that preserves the order of its keys.
type object []entry

type entry struct {
	key   string
	value any
}

func (o object) get(key string) any {
	if i := slices.IndexFunc(o, func(e entry) bool { return e.key == key }); i >= 0 {
		return o[i].value
	}
	return nil
}

func (o object) MarshalJSON() ([]byte, error) {
	var pairs []string
	for _, e := range o {
		value, err := json.Marshal(e.value)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, fmt.Sprintf("%q:%s", e.key, value))
	}
	return []byte("{" + strings.Join(pairs, ",") + "}"), nil
}

func asYAML(t *testing.T, o object) []byte {
	data, err := json.Marshal(o)
	require.NoError(t, err)
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal(data, &doc))
	var restyle func(n *yaml.Node)
	restyle = func(n *yaml.Node) {
		if n.Kind != yaml.SequenceNode || len(n.Content) > 0 && n.Content[0].Kind != yaml.ScalarNode { // keep lists of scalars on one line
			n.Style = 0
		}
		if slices.Contains([]string{"on", "off", "yes", "no"}, n.Value) { // YAML 1.1 parsers read these as booleans
			n.Style = yaml.DoubleQuotedStyle
		}
		for _, below := range n.Content {
			restyle(below)
		}
	}
	restyle(&doc)
	out := bytes.NewBufferString("# Made by: go test ./node/api -run TestOpenAPI -update\n")
	enc := yaml.NewEncoder(out)
	enc.SetIndent(2)
	require.NoError(t, enc.Encode(&doc))
	require.NoError(t, enc.Close())
	return out.Bytes()
}
