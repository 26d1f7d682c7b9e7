package config

import (
	"cmp"
	"net"
	"strconv"
)

// Prometheus may read the page /metrics of this node. "prometheus: true" is enough.
type Prometheus struct {
	// Enabled switches it on; where the file has other keys of this section and not this one, it is true.
	Enabled bool `yaml:"enabled"`
	// Listen is HOST:PORT, or :PORT for every interface; whoever reaches it may read, without a key. Empty is 127.0.0.1:7949.
	Listen string `yaml:"listen"`
}

// UnmarshalYAML reads true or false in the place of the keys, too. It serves programs that
// decode a Config with a YAML library of their own.
func (p *Prometheus) UnmarshalYAML(read func(any) error) error {
	if read(&p.Enabled) == nil {
		return nil
	}
	type keys Prometheus // without this method
	said := keys{Enabled: true}
	err := read(&said)
	*p = Prometheus(said)
	return err
}

// Address is where to listen.
func (p Prometheus) Address() string { return cmp.Or(p.Listen, "127.0.0.1:7949") }

func (p Prometheus) faults() (all faults) {
	_, port, err := net.SplitHostPort(p.Address())
	if _, notPort := strconv.ParseUint(port, 10, 16); err != nil || notPort != nil {
		all.bad("prometheus/listen", "prometheus.listen %q: want host:port, such as 127.0.0.1:7949, or \":7949\" for every interface", p.Listen)
	}
	return all
}
