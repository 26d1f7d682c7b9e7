package exposition

import (
	"strconv"
	"strings"
)

// contentType is that of Prometheus's text format.
const contentType = "text/plain; version=0.0.4; charset=utf-8"

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// A page is text in that format. Names and help are constants of this package; whatever people and robots have
// named stands in the values of labels, where everything is allowed.
type page struct {
	text []byte
	name string          // of the family that is being written
	head string          // its HELP and TYPE, until it has a sample
	seen map[string]bool // its labels so far
}

// family begins a gauge, or a counter if the name ends in _total.
func (p *page) family(name, help string) {
	kind := "gauge"
	if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	p.name, p.seen = "starling_"+name, map[string]bool{}
	p.head = "# HELP " + p.name + " " + help + "\n# TYPE " + p.name + " " + kind + "\n"
}

// add writes a sample; labels are names and values in turn. Of two with the same labels the first counts.
func (p *page) add(value float64, labels ...string) {
	var pairs []string
	for i := 0; i < len(labels); i += 2 {
		if labels[i+1] != "" { // which Prometheus reads as none
			pairs = append(pairs, labels[i]+`="`+escapes.Replace(strings.ToValidUTF8(labels[i+1], "?"))+`"`)
		}
	}
	which := ""
	if pairs != nil {
		which = "{" + strings.Join(pairs, ",") + "}"
	}
	if p.seen[which] {
		return
	}
	p.text = append(p.text, p.head+p.name+which+" "...)
	p.text = append(strconv.AppendFloat(p.text, value, 'g', -1, 64), '\n')
	p.seen[which], p.head = true, ""
}

// one writes a family of one sample.
func (p *page) one(name, help string, value float64, labels ...string) {
	p.family(name, help)
	p.add(value, labels...)
}

func is(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
