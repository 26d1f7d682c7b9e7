package legacy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// A clauseText is the frozen template of a clause.
type clauseText struct {
	code     cause.Code
	template string
}

// valuePatterns has the pattern for each field, and for each kind of value, in a template.
var valuePatterns = map[string]string{
	"robots":   `no robot|robot \d+(?:, robot \d+)*(?: and \d+ more)?`,
	"detail":   `.+`,
	"":         `[^\s;,]+`,
	"gate":     `canary|wave \d+|soak`,
	"text":     `.*?`,
	"time":     `[^;]+`,
	"duration": `[\dhms]+`,
	"flag":     ``,
}

var templateToken = regexp.MustCompile(`\{(\w+) ?(\w*)\}|.`)

// pattern returns the regular expression for t. A group's name is the field and the kind of its
// placeholder, as in "1_duration".
func (t clauseText) pattern() string {
	return templateToken.ReplaceAllStringFunc(t.template, func(token string) string {
		if syntax, ok := map[string]string{"[": "(?:", "|": "|", "]": ")?"}[token]; ok {
			return syntax
		}
		m := templateToken.FindStringSubmatch(token)
		if m[1] == "" {
			return regexp.QuoteMeta(token)
		}
		value, ok := valuePatterns[m[1]]
		if !ok {
			value = valuePatterns[m[2]]
		}
		return "(?P<" + m[1] + "_" + m[2] + ">" + value + ")"
	})
}

// rolloutPatterns returns the pattern of each of rolloutTexts, and one for the clauses after free text.
var rolloutPatterns = sync.OnceValues(func() (clauses []*regexp.Regexp, tail *regexp.Regexp) {
	var last []string
	for _, t := range rolloutTexts {
		clauses = append(clauses, regexp.MustCompile(`(?s)^`+t.pattern()))
		if slices.Contains(afterDetail, t.code) {
			last = append(last, t.pattern())
		}
	}
	return clauses, regexp.MustCompile(`(?:` + strings.Join(last, "|") + `)*$`)
})

// ParseRolloutReason is the inverse of FormatRolloutReason. Text that it does not know, such as the
// end of a truncated reason, becomes a clause with the code cause.Other.
//
// No reason starts with free text, so free text cannot change the first code. It can imitate the
// clauses of afterDetail, which are only displayed.
func ParseRolloutReason(text string) (out cause.Reason) {
	if text == "" {
		return nil
	}
	patterns, tail := rolloutPatterns()
	at := tail.FindStringIndex(text)[0]
	for _, rest := range []string{text[:at], text[at:]} {
		for rest != "" {
			for i, t := range rolloutTexts { // the last one matches any text
				if c, n := t.parse(patterns[i], rest); n > 0 {
					out, rest = append(out, c), rest[n:]
					break
				}
			}
		}
	}
	return out
}

// parse returns the clause that text starts with and its length, or the length 0.
func (t clauseText) parse(pattern *regexp.Regexp, text string) (c cause.Clause, n int) {
	at := pattern.FindStringSubmatchIndex(text)
	if at == nil {
		return c, 0
	}
	c.Code = t.code
	for group, name := range pattern.SubexpNames() {
		if group > 0 && at[2*group] >= 0 {
			field, kind, _ := strings.Cut(name, "_")
			setField(&c, field, kind, text[at[2*group]:at[2*group+1]])
		}
	}
	if c.Format(t.template) != text[:at[1]] { // the pattern allows more than the template can write
		return c, 0
	}
	return c, at[1]
}

// setField sets a field of c from its text. It ignores a malformed number, which parse then rejects.
func setField(c *cause.Clause, field, kind, text string) {
	switch i, err := strconv.Atoi(field); {
	case field == "detail":
		c.Detail = text
	case field == "robots" && text != "no robot":
		list, more, _ := strings.Cut(text, " and ")
		c.Robots = strings.Split(list, ", ")
		c.More, _ = strconv.Atoi(strings.TrimSuffix(more, " more"))
	case err == nil:
		if kind == "flag" {
			text = "true"
		} else if d, err := time.ParseDuration(text); kind == "duration" && err == nil {
			text = strconv.FormatInt(int64(d/time.Second), 10)
		}
		c.Values = append(c.Values, make([]string, max(0, i+1-len(c.Values)))...)
		c.Values[i] = text
	}
}
