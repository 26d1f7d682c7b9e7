package compose

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/lists"
)

// mark replaces the $ of compose's variable syntax in all strings of a loaded project. A $ in such
// a string is therefore literal, as in the directory names and values that the loader inserts.
const mark = "\x00"

// unmark converts a marked string back to compose's syntax.
var unmark = strings.NewReplacer(mark, "$", "$", "$$").Replace

// display converts a marked string for a message.
var display = strings.NewReplacer(mark, "$").Replace

// A reference is one use of a variable, such as ${name:-arg}.
type reference struct{ name, op, arg string }

func (r reference) String() string { return mark + "{" + r.name + r.op + r.arg + "}" }

var referenceStart = regexp.MustCompile(`^\x00(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(:?[-+?])?)`)

// rewrite replaces each outermost variable reference in text with the result of the function
// replace. In text, references start with the constant mark instead of $.
func rewrite(text string, replace func(reference) string) string {
	var out strings.Builder
	for {
		i := strings.Index(text, mark)
		if i < 0 {
			return out.String() + text
		}
		out.WriteString(text[:i])
		text = text[i:]
		switch m := referenceStart.FindStringSubmatch(text); {
		case m != nil && m[1] != "":
			out.WriteString(replace(reference{name: m[1]}))
			text = text[len(m[0]):]
		case m != nil && closingBrace(text) > 0:
			end := closingBrace(text)
			out.WriteString(replace(reference{m[2], m[3], text[len(m[0]):end]}))
			text = text[end+1:]
		default: // $$, or a $ that starts no name
			out.WriteByte('$')
			text = strings.TrimPrefix(text[1:], mark)
		}
	}
}

// closingBrace returns the index of the brace that closes the first opening brace. If the braces
// are unbalanced, it returns the index of the last closing brace, or -1 if there is none.
func closingBrace(text string) int {
	depth := 0
	for i, c := range text {
		if c == '{' {
			depth++
		} else if c == '}' {
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return strings.LastIndex(text, "}")
}

// references returns the outermost variable references in text. In text, references start with the
// constant mark instead of $.
func references(text string) (all []reference) {
	rewrite(text, func(r reference) string { all = append(all, r); return "" })
	return all
}

// robotVariables are set on every robot, to values that are unknown at build time.
var robotVariables = []string{
	"HOME", "PWD", "PATH", "COMPOSE_PROJECT_NAME",
	"STARLING_SLOT", "STARLING_DATA", "STARLING_CACHE", "STARLING_COMPONENT", "STARLING_VERSION",
	"STARLING_ROBOT", "STARLING_SWARM", "STARLING_LABELS", "STARLING_SETTINGS", "STARLING_SOCKET",
}

// starlingVariable matches the start of a STARLING_ reference, the only kind that robots expand in
// a release's env.
var starlingVariable = regexp.MustCompile(`\$(\{?STARLING_(?:[A-Z]+|LABEL_[A-Z0-9_]+)\b)`)

// variables holds the values known at build time. The shell's environment is never among them.
type variables struct {
	values map[string]string // marked; a robot variable's value is a reference to itself
	fixed  map[string]string // the variables that were resolved for all robots, with their values
	// envFiles holds the marked values of the env files that robots evaluate.
	envFiles []map[string]string
}

func readVariables(dir string, releaseEnv map[string]string) (*variables, error) {
	values := map[string]string{}
	for _, name := range robotVariables {
		if name != "COMPOSE_PROJECT_NAME" { // .env may set it; load supplies the default
			values[name] = reference{name: name}.String()
		}
	}
	for name, value := range releaseEnv {
		values[name] = rewrite(starlingVariable.ReplaceAllString(value, mark+"$1"), reference.String)
	}
	written, err := readEnvFile(filepath.Join(dir, ".env"), maxFileBytes, values)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) { // .env may be a Python virtual environment
		return nil, err
	}
	v := &variables{values: values, fixed: map[string]string{}, envFiles: []map[string]string{written}}
	all := map[string]string{}
	for name, value := range written {
		all[name] = v.preview(value)
	}
	maps.Copy(all, values)
	v.values = all
	return v, nil
}

// preview substitutes known values and defaults. References to other variables remain.
func (v *variables) preview(text string) string { return v.evaluate(text, map[string]string{}) }

// fix substitutes variables like the method preview, but is used for text that is stored in the
// release. Robots can no longer override the substituted variables in that text, so fix records
// them in v.fixed.
func (v *variables) fix(text string) string { return v.evaluate(text, v.fixed) }

func (v *variables) evaluate(text string, used map[string]string) string {
	return rewrite(text, func(r reference) string {
		value, known := v.values[r.name]
		set := known && (value != "" || !strings.HasPrefix(r.op, ":"))
		result := value
		switch op := strings.TrimPrefix(r.op, ":"); {
		case op == "+" && set:
			result = v.evaluate(r.arg, used)
		case op == "-" && !set:
			result = v.evaluate(r.arg, used)
			value = result
		case op != "+" && !set:
			return reference{name: r.name}.String()
		}
		if !strings.Contains(value, mark) {
			used[r.name] = value
		}
		return result
	})
}

// resolve is like fix, but returns an error if a variable remains unresolved.
func (v *variables) resolve(text string) (string, error) {
	text = v.fix(text)
	unset := lists.Map(references(text), func(r reference) string { return r.name })
	if len(unset) > 0 {
		return "", unsetError(display(text), unset)
	}
	return text, nil
}

func unsetError(subject string, names []string) error {
	return fmt.Errorf("%s needs a value for %s at build time: set it in .env, or under \"env\" in "+
		"starling-release.yaml (the shell's environment is ignored)",
		subject, strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", "))
}

// withDefaults rewrites the variable references in text so that values from an included project's
// own .env file become their defaults. This is needed because robots read only the top-level .env
// file.
func (v *variables) withDefaults(text string, scope template.Mapping) string {
	return rewrite(text, func(r reference) string {
		r.arg = v.withDefaults(r.arg, scope)
		value, scoped := scope(r.name)
		_, global := v.values[r.name]
		nonEmpty := strings.HasPrefix(r.op, ":")
		switch {
		case global, !scoped, nonEmpty && value == "":
			return r.String()
		case strings.HasSuffix(r.op, "+"):
			return r.arg
		case strings.ContainsAny(rewrite(value, func(reference) string { return "" }), "{}\n"):
			v.fixed[r.name] = display(value) // the syntax of defaults cannot express it
			return value
		}
		return reference{r.name, cmp.Or(strings.Replace(r.op, "?", "-", 1), "-"), value}.String()
	})
}

var (
	envAssignment = regexp.MustCompile(`^(?:\x{feff})?\s*(?:export\s+)?([\w.-]+)\s*[=:]`)
	envReference  = regexp.MustCompile(`\$(?:\$|\{?([A-Za-z_]\w*))`)
)

// keptDollar temporarily replaces the $ of a variable reference that must be resolved on the robot,
// so that the env file parser does not resolve it. Where the parser expands variables, keptDollar
// expands to the constant mark. Elsewhere, such as in single quotes, it stays as it is and is later
// converted back to $.
const (
	keptName   = "STARLING_KEPT_DOLLAR"
	keptDollar = "${" + keptName + "}"
)

// readEnvFile parses an env file as Docker does, with one exception. If a variable is defined
// neither in the file nor in the map known, references to it are kept, for robots to resolve. In
// those references, the $ is replaced by the constant named mark.
func readEnvFile(path string, limit int64, known map[string]string) (map[string]string, error) {
	data, err := bounded.ReadFile(path, "an env file", limit)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(data, []byte(mark)) {
		return nil, fmt.Errorf("%s is not UTF-8 text: save it as UTF-8", path)
	}
	defined, err := expandedSizes(string(data), known)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	text := envReference.ReplaceAllStringFunc(string(data), func(r string) string {
		if _, ok := defined[strings.TrimLeft(r, "${")]; ok || r == "$$" {
			return r
		}
		return keptDollar + r[1:]
	})
	values, err := dotenv.ParseWithLookup(strings.NewReader(text), func(name string) (string, bool) {
		if name == keptName {
			return mark, true
		}
		value, ok := known[name]
		return value, ok
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, strings.ReplaceAll(err.Error(), keptDollar, "$")) // external text: compose-go
	}
	for name, value := range values {
		if values[name] = strings.ReplaceAll(value, keptDollar, "$"); !isWellFormed(values[name]) {
			return nil, fmt.Errorf("%s: the value of %s has an invalid variable: expected $NAME or ${NAME}", path, name)
		}
	}
	return values, nil
}

// isWellFormed reports whether each variable marker in value starts a complete variable reference.
// The marker is the constant mark, which stands for $.
func isWellFormed(value string) bool {
	const literal = "\x01"
	plain := rewrite(strings.ReplaceAll(value, "$", literal), func(r reference) string {
		if r.op == "" && r.arg != "" {
			return "$"
		}
		return ""
	})
	return !strings.Contains(plain, "$")
}

// expandedSizes estimates the size of each variable of an env file after expansion. Each line can
// double the size, so it returns an error if the total exceeds maxDocumentBytes.
func expandedSizes(text string, known map[string]string) (map[string]int, error) {
	sizes, total, name := map[string]int{}, 0, ""
	for name, value := range known {
		sizes[name] = len(value)
	}
	for line := range strings.Lines(text) {
		size := len(line)
		for _, r := range envReference.FindAllStringSubmatch(line, -1) {
			size = min(size+sizes[r[1]], maxDocumentBytes+1)
		}
		if m := envAssignment.FindStringSubmatch(line); m != nil {
			name, sizes[m[1]] = m[1], size
		} else if name != "" { // continuation of a multi-line value
			sizes[name] += size
		}
		if total += size; total > maxDocumentBytes {
			return nil, errors.New("with its variables expanded, the file exceeds the limit of 4 MiB")
		}
	}
	return sizes, nil
}

// openNames returns the variables in an env file's values that robots must resolve.
func openNames(values map[string]string) (names []string) {
	for _, value := range values {
		for _, r := range references(value) {
			if !slices.Contains(robotVariables, r.name) {
				names = append(names, r.name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
