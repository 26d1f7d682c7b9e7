package transfer

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/model"
)

func TestWhyACongestionControlIsNotInUse(t *testing.T) {
	refused := func(err error) p2p.CongestionControl {
		return p2p.CongestionControl{Name: "cubic", Err: fmt.Errorf("select bbr: %w", err)}
	}
	var none p2p.CongestionControl
	for _, tt := range []struct {
		goos          string
		bulk, control p2p.CongestionControl
		want          model.CongestionControl
	}{
		{"linux", none, none, model.CongestionControl{Configured: "auto", InUse: "", Reason: ""}},
		{"linux", none, p2p.CongestionControl{Name: "bbr"}, model.CongestionControl{Configured: "auto", InUse: "bbr", Reason: ""}},
		{"linux", refused(p2p.ErrCongestionDenied), p2p.CongestionControl{Name: "bbr"}, model.CongestionControl{Configured: "auto", InUse: "cubic", Reason: model.CongestionDenied}},
		{"linux", refused(p2p.ErrCongestionMissing), none, model.CongestionControl{Configured: "auto", InUse: "cubic", Reason: model.CongestionMissing}},
		{"linux", refused(errors.ErrUnsupported), none, model.CongestionControl{Configured: "auto", InUse: "cubic", Reason: model.CongestionFailed}},
		{"darwin", refused(p2p.ErrCongestionMissing), none, model.CongestionControl{Configured: "auto", InUse: "cubic", Reason: model.CongestionUnsupported}},
	} {
		require.Equal(t, tt.want, viewCongestionControl("", tt.goos, tt.bulk, tt.control))
	}
}
