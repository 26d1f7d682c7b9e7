package member

import "math"

// healthyBeforeMetric carries the healthy time of earlier boots, because reports cannot gain fields.
const healthyBeforeMetric = "soaked"

// SetHealthyBefore adds the seconds for which the running release was healthy in earlier boots.
func (h *Health) SetHealthyBefore(seconds uint32) {
	if seconds > 0 {
		h.Metrics = append(h.Metrics, Metric{Name: healthyBeforeMetric, Value: int64(seconds)})
	}
}

// HealthyBefore returns the seconds for which the running release was healthy in earlier boots during
// its rollout. It is 0 if the report does not state them.
func (h *Health) HealthyBefore() uint32 {
	for _, m := range h.Metrics {
		if m.Name == healthyBeforeMetric {
			return uint32(min(max(m.Value, 0), math.MaxUint32))
		}
	}
	return 0
}
