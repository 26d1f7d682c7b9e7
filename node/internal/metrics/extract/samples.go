package extract

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	// maxSamples limits the selected series of one reading.
	maxSamples = 4096
	// maxJSONBytes and maxDepth limit a JSON document, which is parsed entirely in memory.
	maxJSONBytes = 256 << 10
	maxDepth     = 16
)

// A sample is one series of one reading.
type sample struct {
	name    string    // for JSON, the path of keys joined by dots
	labels  []matcher // never negated
	id      string    // name and labels as they appear in the input
	value   float64   // NaN means no value
	counter bool
}

// parseSamples parses a JSON object, Prometheus text, or a bare number. A bare number is named
// after the parameter "own". Only series whose names the function wanted accepts are kept.
func parseSamples(data []byte, own string, wanted func(string) bool) (all []sample, err error) {
	text := strings.TrimSpace(string(human.Text(data)))
	keep := func(s sample) {
		if len(all) <= maxSamples {
			all = append(all, s)
		}
	}
	switch value, notNumber := parseNumber(text); {
	case text == "":
		err = errors.New("the output is empty")
	case notNumber == nil:
		keep(sample{name: own, id: own, value: value})
	case text[0] == '{' || text[0] == '[':
		err = readJSON(text, wanted, keep)
	default:
		err = readLines(text, wanted, keep)
	}
	if err == nil && len(all) > maxSamples {
		err = fmt.Errorf(`the output has more than %d series: select fewer with the key "pick"`, maxSamples)
	}
	return all, err
}

// readLines parses the Prometheus (0.0.4) and OpenMetrics text formats. It ignores timestamps and
// exemplars.
func readLines(text string, wanted func(string) bool, keep func(sample)) error {
	family, kind, number := "", "", 0
	for line := range strings.Lines(text) {
		line, number = strings.TrimSpace(line), number+1
		if line == "" || line[0] == '#' {
			if f := strings.Fields(line); len(f) == 4 && f[1] == "TYPE" {
				family, kind = f[2], f[3]
			}
			continue
		}
		name, rest := cutName(line)
		if name != "" && name[0] != '<' && !wanted(name) { // do not skip HTML, so that it causes an error
			continue
		}
		s := sample{name: name, counter: isCounter(name, family, kind)}
		var err error
		if s.labels, rest, err = parseLabels(rest); err == nil {
			s.id = strings.TrimSpace(strings.TrimSuffix(line, rest))
			s.value, err = parseNumber(append(strings.Fields(rest), "")[0])
		}
		if err != nil || name == "" || strings.HasSuffix(name, ":") {
			return fmt.Errorf("line %d, %.60q: expected a JSON object, or lines with a name, a space and a number", number, line)
		}
		keep(s)
	}
	return nil
}

// isCounter reports whether a series is monotonic, according to the preceding TYPE line.
func isCounter(name, family, kind string) bool {
	suffix, belongs := strings.CutPrefix(name, family)
	switch kind {
	case "counter":
		return belongs && (suffix == "" || suffix == "_total")
	case "histogram", "summary":
		return belongs && (suffix == "_sum" || suffix == "_count" || suffix == "_bucket")
	}
	return false
}

func readJSON(text string, wanted func(string) bool, keep func(sample)) error {
	if len(text) > maxJSONBytes {
		return fmt.Errorf("the JSON output exceeds %d KiB", maxJSONBytes>>10)
	}
	var doc any
	if err := json.Unmarshal([]byte(StandardJSON(text)), &doc); err != nil {
		return fmt.Errorf("the output is not a single JSON document: %w", err)
	}
	flatten(doc, "", 0, func(s sample) {
		if wanted(s.name) {
			keep(s)
		}
	})
	return nil
}

// flatten emits a sample for each scalar within v. The parameter path is the name of v.
func flatten(v any, path string, depth int, keep func(sample)) {
	within := func(key string, v any) {
		if depth < maxDepth {
			flatten(v, strings.TrimPrefix(path+"."+key, "."), depth+1, keep)
		}
	}
	s := sample{name: path, id: path}
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			within(strings.ReplaceAll(key, " ", "_"), v[key])
		}
		return
	case []any:
		for i := range v {
			within(strconv.Itoa(i), v[i])
		}
		return
	case float64:
		if s.value = v; math.Abs(v) == math.MaxFloat64 { // see StandardJSON
			s.value = math.Inf(int(math.Copysign(1, v)))
		}
	case bool:
		if v {
			s.value = 1
		}
	case string:
		var err error
		if s.value, err = parseNumber(strings.TrimSpace(v)); err != nil {
			return
		}
	default:
		s.value = math.NaN()
	}
	keep(s)
}

// The spellings of NaN, null and infinity in C, C++, Python, Lua, JavaScript and YAML.
var (
	noValue  = regexp.MustCompile(`(?i)^([-+]?(\.?nan[qs]?(\(\w*\))?|1\.#(ind|[qs]nan)0*)|null|none|nil|undefined|n/?a)$`)
	infinite = regexp.MustCompile(`(?i)^[-+]?(\.inf|1\.#inf0*)$`)
)

// parseNumber parses a metric value. The result is NaN if text means "no value", and infinite if
// the number overflows.
func parseNumber(text string) (float64, error) {
	x, err := strconv.ParseFloat(text, 64)
	switch {
	case err == nil, errors.Is(err, strconv.ErrRange):
		return x, nil
	case noValue.MatchString(text):
		return math.NaN(), nil
	case infinite.MatchString(text) && text[0] == '-':
		return math.Inf(-1), nil
	case infinite.MatchString(text):
		return math.Inf(1), nil
	}
	return 0, err
}

// jsonToken matches a string or an unquoted value.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[^\s"{}\[\],:]+`)

// StandardJSON replaces the numbers that JSON cannot represent, but that many programs write. NaN
// becomes null, and an infinity becomes the largest float64 with the same sign.
func StandardJSON(text string) string {
	return jsonToken.ReplaceAllStringFunc(text, func(token string) string {
		if strings.HasPrefix(token, `"`) {
			return token
		}
		switch x, err := parseNumber(token); {
		case err != nil || finite(x):
			return token
		case math.IsNaN(x):
			return "null"
		default:
			return strconv.FormatFloat(math.Copysign(math.MaxFloat64, x), 'g', -1, 64)
		}
	})
}
