package operator

import "context"

// DeliveryWarning returns a warning if members are online and none of those checked can download a
// release from the local node. Otherwise it returns "".
func (v *Operator) DeliveryWarning(ctx context.Context) (string, error) {
	d, err := v.Client.Delivery(ctx)
	if err != nil || d.Problem == "" {
		return "", err
	}
	return "no member that was checked can download the release from this machine: " + d.Problem + "; for the remedy, run: starling doctor", nil
}
