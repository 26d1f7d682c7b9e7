package compose

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"github.com/starling-swarm/starling/artifacts/bounded"
)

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
