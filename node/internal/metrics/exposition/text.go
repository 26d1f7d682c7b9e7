package exposition

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// contentType identifies the Prometheus text format.
const contentType = "text/plain; version=" + expfmt.TextVersion + "; charset=utf-8"

// A page collects metric families. Metric names and help texts are constants of this package.
// User-defined names appear only in label values, where any character is allowed.
type page struct {
	families []*dto.MetricFamily
	seen     map[string]bool // label sets of the last family
}

// family starts a new metric family. If the name ends in _total, the family is a counter. Otherwise
// it is a gauge.
func (p *page) family(name, help string) {
	kind := dto.MetricType_GAUGE
	if strings.HasSuffix(name, "_total") {
		kind = dto.MetricType_COUNTER
	}
	p.families = append(p.families, &dto.MetricFamily{Name: new("starling_" + name), Help: &help, Type: &kind})
	p.seen = map[string]bool{}
}

// add adds a sample to the most recently started metric family. The arguments in labels alternate
// between label names and values. If an earlier sample has the same labels, the new sample is
// dropped.
func (p *page) add(value float64, labels ...string) {
	m := &dto.Metric{Gauge: &dto.Gauge{Value: &value}, Counter: &dto.Counter{Value: &value}} // the family's type selects one
	key := ""
	for pair := range slices.Chunk(labels, 2) {
		if text := strings.ToValidUTF8(pair[1], "?"); text != "" { // Prometheus treats an empty label as absent
			m.Label = append(m.Label, &dto.LabelPair{Name: &pair[0], Value: &text})
			key += pair[0] + strconv.Quote(text)
		}
	}
	if f := p.families[len(p.families)-1]; !p.seen[key] {
		f.Metric, p.seen[key] = append(f.Metric, m), true
	}
}

// encode returns the families that have samples, in the text format.
func (p *page) encode() []byte {
	var text bytes.Buffer
	for _, f := range p.families {
		if len(f.Metric) > 0 {
			_, _ = expfmt.MetricFamilyToText(&text, f) // cannot fail: the family is valid and the writer is a buffer
		}
	}
	return text.Bytes()
}

// one adds a family with a single sample.
func (p *page) one(name, help string, value float64, labels ...string) {
	p.family(name, help)
	p.add(value, labels...)
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
