package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/api"
)

const demoPrometheus = `global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [starling-rules.yml]
scrape_configs:
  - job_name: starling
    static_configs: [{targets: [%s]}]
`

// enablePrometheus makes every node that this process starts serve metrics on a free port.
func enablePrometheus() error {
	return errors.Join(os.Setenv("STARLING_PROMETHEUS_ENABLED", "true"), os.Setenv("STARLING_PROMETHEUS_LISTEN", "127.0.0.1:0"))
}

// writePrometheus writes a Prometheus configuration that scrapes the swarm.
func (d *demo) writePrometheus(ctx context.Context) error {
	all := []*process{d.operator}
	for _, name := range d.order {
		all = append(all, d.robots[name].process)
	}
	var targets []string
	for _, p := range all {
		c := api.Dial(p.socket)
		s, err := c.Status(ctx)
		c.Close()
		if err != nil {
			return err
		}
		if s.Prometheus == "" {
			return fmt.Errorf("%s does not serve Prometheus metrics; see %s", s.Self.ID, p.log)
		}
		targets = append(targets, strconv.Quote(strings.TrimSuffix(strings.TrimPrefix(s.Prometheus, "http://"), "/metrics")))
	}
	file := filepath.Join(d.dir, "prometheus.yml")
	err := errors.Join(
		os.WriteFile(file, fmt.Appendf(nil, demoPrometheus, strings.Join(targets, ", ")), 0o600),
		os.WriteFile(filepath.Join(d.dir, "starling-rules.yml"), []byte(d.o.Rules), 0o600))
	if err == nil {
		fmt.Fprintf(d.out, "\nTo scrape the swarm with Prometheus, run:\n\n  prometheus --config.file %s --storage.tsdb.path %s --web.listen-address 127.0.0.1:9090\n", human.ShellQuote(file), human.ShellQuote(filepath.Join(d.dir, "prometheus")))
	}
	return err
}
