package rollout

import (
	"fmt"
	"strings"
)

// MaxMetricName bounds the name of a metric.
const MaxMetricName = 64

// CheckMetricName says why a metric cannot be called so. Names are those of Prometheus, without the colon.
func CheckMetricName(name string) error {
	odd := func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9')
	}
	if name == "" || len(name) > MaxMetricName || name[0] <= '9' || strings.ContainsFunc(name, odd) {
		return fmt.Errorf("metric %.80q: want a name of at most %d letters, digits and _, which begins with no digit", name, MaxMetricName)
	}
	return nil
}
