//go:build !linux && !darwin

package unlocked

import "os"

// untraceable has no means here.
func untraceable() error { return nil }

// peer cannot ask here: the mode of the socket's folder alone keeps others out.
func peer(int) (int, error) { return os.Geteuid(), nil }
