//go:build !linux

package netif

import "context"

// Watch calls the callback whenever the result of Addresses changes, until ctx ends.
func Watch(ctx context.Context, changed func()) { poll(ctx, changed) }

// gateways returns nil on this platform, so interfaces keep the system's order.
func gateways() []string { return nil }

// deviceType returns "" on this platform, so interfaces are classified by their names and flags.
func deviceType(string) string { return "" }
