package api

import (
	"cmp"
	"encoding"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
)

// renamed gives schema names to types whose Go names are unclear outside their packages.
var renamed = map[string]string{
	"syspkg.Status": "PackageStatus", "syspkg.Record": "PackageRecord", "syspkg.System": "SystemPackages", "syspkg.Constraint": "PackageConstraint",
	"api.nodeDoc": "NodeDocument", "api.measured": "MetricsRequest",
	"audit.Request": "AuditRequest", "audit.Page": "AuditPage", "audit.Head": "AuditHead",
}

// nullable lists the arrays, maps and byte strings that may be null in a response.
var nullable = []string{"Self.labels", "Invite.labels", "AuditPage.signature", "AuditPage.data", "EvidencePiece.data"}

// documents maps each type to the value of its "schema" key.
var documents = map[string]string{
	"Status": node.StatusSchema, "Health": "starling.health/v1", "Nodes": node.NodesSchema, "NodeDocument": "starling.node/v1", "OwnView": node.OwnSchema, "Links": node.LinksSchema,
	"Releases": node.ReleasesSchema, "Rollouts": node.RolloutsSchema, "RolloutDetail": node.RolloutDetailSchema, "Course": node.CourseSchema,
	"Variables": node.VariablesSchema, "Explanation": node.ExplainSchema, "Alerts": AlertsSchema, "AlertTest": AlertTestSchema, "MetricsView": node.MetricsSchema, "Facts": node.FactsSchema,
	"StoreView": node.StoreSchema, "StoreCheck": node.StoreCheckSchema, "Collected": node.CollectedSchema, "Works": node.WorksSchema, "Room": node.RoomSchema, "Departure": node.DepartureSchema,
	"GateView": node.GateSchema, "RobotState": "starling.robot/v1", "Conditions": node.ConditionsSchema, "Imported": "starling.imported/v1", "Packs": node.PacksSchema, "Reached": node.ReachSchema,
	"Logs": node.LogsSchema, "EvidencePiece": node.EvidenceSchema, "AuditPage": audit.Schema, "Halting": "starling.halt/v1", "RollbackDelivery": "starling.rollback-delivery/v1",
	"Checkup": node.CheckupSchema, "Delivery": node.DeliverySchema, "MemberPackages": "starling.member-packages/v1", "PackagesResponse": "starling.packages/v1",
	"ProgramTicket": node.ProgramTicketSchema, "ProgramResult": node.ProgramResultSchema,
	"RetryStatus": node.RetrySchema, "Revocation": "starling.revocation/v1", "Replacement": node.ReplacementSchema, "Knowledge": node.KnowledgeSchema, "VotersChange": node.VotersChangeSchema, "Outcome": DoneSchema, "Problem": ProblemSchema,
}

func nameOf(t reflect.Type) string {
	return cmp.Or(renamed[path.Base(t.PkgPath())+"."+t.Name()], strings.ToUpper(t.Name()[:1])+t.Name()[1:])
}

// schemas generates JSON Schemas for Go types as encoding/json encodes them. Descriptions come from
// the Go comments.
type schemas struct {
	t        *testing.T
	comments map[string]map[string]string // by package, then by "Type" and "Type.Field"
	types    map[string]reflect.Type
	made     map[string]object
}

// of returns the schema of a type in a response. For a struct it returns a reference into s.made.
func (s *schemas) of(t reflect.Type) object {
	switch k := t.Kind(); {
	case k == reflect.Pointer:
		return s.of(t.Elem())
	case t == reflect.TypeFor[time.Time]():
		return object{{"type", "string"}, {"format", "date-time"}}
	case t.Implements(reflect.TypeFor[json.Marshaler]()): // unsupported: add a case for its encoding
	case k == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{{"type", "string"}}
	case k == reflect.Bool:
		return object{{"type", "boolean"}}
	case k == reflect.Int64, k == reflect.Uint64, k == reflect.Uint32:
		return object{{"type", "integer"}, {"format", "int64"}}
	case k >= reflect.Int && k <= reflect.Uint16:
		return object{{"type", "integer"}}
	case k == reflect.Float32, k == reflect.Float64:
		return object{{"type", "number"}}
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return object{{"type", "string"}, {"contentEncoding", "base64"}}
	case k == reflect.Slice, k == reflect.Array:
		return object{{"type", "array"}, {"items", s.orNull(t.Elem(), t.Elem().Kind() == reflect.Pointer)}}
	case k == reflect.Map:
		return object{{"type", "object"}, {"additionalProperties", s.orNull(t.Elem(), t.Elem().Kind() == reflect.Pointer)}}
	case k == reflect.Struct:
		return s.named(t, false)
	}
	require.Fail(s.t, "no schema is known for "+t.String())
	return nil
}

// request returns the schema of a request body. All keys are optional, and unknown keys are
// forbidden.
func (s *schemas) request(t reflect.Type) object { return s.named(t, true) }

func (s *schemas) orNull(t reflect.Type, null bool) object {
	o := s.of(t)
	switch {
	case !null:
	case o[0].key == "type":
		o[0].value = []any{o[0].value, "null"}
	default:
		o = object{{"oneOf", []object{o, {{"type", "null"}}}}}
	}
	return o
}

func (s *schemas) named(t reflect.Type, request bool) object {
	name := nameOf(t)
	if s.types[name] == nil {
		s.types[name] = t
		o := object{{"type", "object"}}
		if text := s.comment(t, ""); text != "" {
			o = append(o, entry{"description", text})
		}
		properties, required := s.fields(t)
		if request {
			o = append(o, entry{"additionalProperties", false})
		} else if required != nil {
			o = append(o, entry{"required", required})
		}
		s.made[name] = append(o, entry{"properties", properties})
	}
	require.Equal(s.t, s.types[name].String(), t.String(), "two types have one name: see renamed")
	return object{{"$ref", "#/components/schemas/" + name}}
}

// keyOf returns a field's JSON key, or "" if it has none, and whether the key is optional.
func keyOf(f reflect.StructField) (key string, optional bool) {
	key, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	if key == "-" || !f.IsExported() || f.Anonymous && key == "" {
		return "", false
	}
	return cmp.Or(key, f.Name), strings.Contains(options, "omit")
}

func (s *schemas) fields(t reflect.Type) (properties object, required []string) {
	for _, f := range reflect.VisibleFields(t) {
		key, optional := keyOf(f)
		if key == "" {
			continue
		}
		in := t // the struct that declares it
		if len(f.Index) > 1 {
			if in = t.FieldByIndex(f.Index[:len(f.Index)-1]).Type; in.Kind() == reflect.Pointer {
				in = in.Elem()
			}
		}
		o := s.orNull(f.Type, !optional && f.Type.Kind() == reflect.Pointer || slices.Contains(nullable, nameOf(in)+"."+key))
		text := s.comment(in, f.Name)
		if key == "schema" {
			require.Contains(s.t, documents, nameOf(t), "name its schema in documents")
			o, text = append(o, entry{"const", documents[nameOf(t)]}), ""
		}
		if text != "" {
			o = append(o, entry{"description", text})
		}
		if properties = append(properties, entry{key, o}); !optional {
			required = append(required, key)
		}
	}
	return properties, required
}

var (
	goName = regexp.MustCompile(`\b[A-Za-z]+\b`)
	goNil  = regexp.MustCompile(`\b[Nn]il\b`)
)

// comment returns the comment of a type or a field, with field names replaced by JSON keys.
func (s *schemas) comment(t reflect.Type, field string) string {
	if s.comments[t.PkgPath()] == nil {
		s.comments[t.PkgPath()] = s.read(filepath.Join("..", "..", strings.TrimPrefix(t.PkgPath(), "github.com/starling-swarm/starling/")))
	}
	text, first := s.comments[t.PkgPath()][strings.TrimSuffix(t.Name()+"."+field, ".")], field == ""
	text = goName.ReplaceAllStringFunc(text, func(word string) string {
		if first && word == t.Name() {
			first = false
			return nameOf(t)
		}
		if f, ok := t.FieldByName(word); ok {
			if key, _ := keyOf(f); key != "" {
				return "`" + key + "`"
			}
		}
		return word
	})
	return goNil.ReplaceAllString(strings.Join(strings.Fields(text), " "), "none")
}

// read returns the comments of a package's structs. A field without a comment inherits an earlier
// field's comment that mentions it.
func (s *schemas) read(dir string) map[string]string {
	out := map[string]string{}
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(s.t, err)
	for _, name := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(s.t, err)
		for _, d := range file.Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				for _, spec := range d.Specs {
					readType(out, spec.(*ast.TypeSpec), d.Doc)
				}
			}
		}
	}
	return out
}

func readType(into map[string]string, spec *ast.TypeSpec, doc *ast.CommentGroup) {
	st, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	into[spec.Name.Name] = cmp.Or(spec.Doc.Text(), doc.Text())
	above := ""
	for _, f := range st.Fields.List {
		above = cmp.Or(f.Doc.Text(), above)
		for _, name := range f.Names {
			text := cmp.Or(f.Doc.Text(), f.Comment.Text())
			if text == "" && slices.Contains(goName.FindAllString(above, -1), name.Name) {
				text = above
			}
			into[spec.Name.Name+"."+name.Name] = text
		}
	}
}
