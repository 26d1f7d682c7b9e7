package extract

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// An expression is a term, optionally divided by another term or by a constant.
type expression struct {
	of  term
	per *term   // the divisor term, or nil
	by  float64 // the constant divisor; never 0
}

// A term selects series, with an optional rate and aggregation: sum(rate(name{label="value"})).
type term struct {
	text        string // the source text
	aggregation string // one of aggregations, or empty
	rate        bool
	name        *regexp.Regexp
	labels      []matcher
}

type matcher struct {
	label, value string
	not          bool
}

var aggregations = []string{"sum", "avg", "min", "max"}

// parse parses an expression.
func parse(text string) (*expression, error) {
	e := &expression{by: 1}
	rest, err := e.of.parse(text)
	if divisor, divided := strings.CutPrefix(rest, "/"); err == nil && divided {
		if n, notNumber := strconv.ParseFloat(strings.TrimSpace(divisor), 64); notNumber == nil {
			if e.by, rest = n, ""; n == 0 || !finite(n) {
				err = errors.New("the divisor must be a finite number other than 0")
			}
		} else {
			e.per = &term{}
			rest, err = e.per.parse(divisor)
		}
	}
	if err == nil && rest != "" {
		err = fmt.Errorf("unexpected %q", rest)
	}
	if err != nil {
		return nil, fmt.Errorf(`%w: expected name{label="value"}, optionally inside rate(), sum(), avg(), min() or max(), and optionally divided by a number or another such term`, err)
	}
	return e, nil
}

// parse parses a term at the start of text and returns the remaining text.
func (t *term) parse(text string) (rest string, err error) {
	name, rest := cutName(text)
	open := 0
	for ; strings.HasPrefix(rest, "("); open++ {
		switch {
		case slices.Contains(aggregations, name) && open == 0:
			t.aggregation = name
		case name == "rate" && !t.rate:
			t.rate = true
		default:
			return "", fmt.Errorf("%s() is not allowed at this position", name)
		}
		name, rest = cutName(rest[1:])
	}
	if name == "" {
		return "", errors.New("missing metric name")
	}
	if t.name, err = regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, `[^.]*`) + "$"); err != nil {
		return "", err
	}
	if t.labels, rest, err = parseLabels(rest); err != nil {
		return "", err
	}
	for range open {
		if strings.HasPrefix(rest, "[") {
			return "", errors.New("a [range] is not supported, because rate() compares consecutive samples")
		}
		var closed bool
		if rest, closed = strings.CutPrefix(rest, ")"); !closed {
			return "", errors.New("missing closing parenthesis")
		}
		rest = strings.TrimSpace(rest)
	}
	t.text = strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(text), rest))
	return rest, nil
}

// cutName splits text into a leading name and the rest, and trims spaces from both.
func cutName(text string) (name, rest string) {
	text = strings.TrimSpace(text)
	end := strings.IndexAny(text, " \t(){}[]/=!,\"")
	if end < 0 {
		end = len(text)
	}
	return text[:end], strings.TrimSpace(text[end:])
}

// parseLabels parses {a="b",c!="d"} if text starts with a brace.
func parseLabels(text string) (all []matcher, rest string, err error) {
	rest, braced := strings.CutPrefix(text, "{")
	for braced {
		var m matcher
		if m.label, rest = cutName(rest); m.label == "" && strings.HasPrefix(rest, "}") {
			return all, strings.TrimSpace(rest[1:]), nil
		}
		rest, m.not = strings.CutPrefix(rest, "!")
		value, equals := strings.CutPrefix(rest, "=")
		value = strings.TrimSpace(value)
		quoted, err := strconv.QuotedPrefix(value)
		if err == nil {
			m.value, err = strconv.Unquote(quoted)
		}
		if m.label == "" || !equals || err != nil {
			return nil, "", errors.New(`labels must have the form label="value"`)
		}
		all = append(all, m)
		rest = strings.TrimPrefix(strings.TrimSpace(value[len(quoted):]), ",")
	}
	return nil, rest, nil
}

// matches reports whether t selects s. A missing label counts as empty, as in Prometheus.
func (t *term) matches(s *sample) bool {
	for _, m := range t.labels {
		value := lists.First(s.labels, func(l matcher) bool { return l.label == m.label }).value
		if (value == m.value) == m.not {
			return false
		}
	}
	return t.name.MatchString(s.name)
}

func finite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }
