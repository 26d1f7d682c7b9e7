package config

import (
	"cmp"
	"net"
	"strconv"
)

// Prometheus configures the node's Prometheus endpoint, /metrics. "prometheus: true" is enough to
// enable it.
type Prometheus struct {
	// Enabled turns the endpoint on. The default is true if this section has other keys, and
	// otherwise false.
	Enabled bool `yaml:"enabled"`
	// Listen is HOST:PORT, or :PORT for all interfaces. The endpoint has no authentication. The
	// default is 127.0.0.1:7949.
	Listen string `yaml:"listen"`
}

// UnmarshalYAML decodes the section, and also accepts true or false instead of a mapping. The
// method exists for programs that decode a Config with their own YAML library.
func (p *Prometheus) UnmarshalYAML(read func(any) error) error {
	if read(&p.Enabled) == nil {
		return nil
	}
	type keys Prometheus // without this method
	section := keys{Enabled: true}
	err := read(&section)
	*p = Prometheus(section)
	return err
}

// Address returns the address to listen on.
func (p Prometheus) Address() string { return cmp.Or(p.Listen, "127.0.0.1:7949") }

func (p Prometheus) faults() (all faults) {
	_, port, err := net.SplitHostPort(p.Address())
	if _, notPort := strconv.ParseUint(port, 10, 16); err != nil || notPort != nil {
		all.bad("prometheus/listen", "prometheus.listen %q: expected HOST:PORT, such as 127.0.0.1:7949, or \":7949\" for all interfaces", p.Listen)
	}
	return all
}
