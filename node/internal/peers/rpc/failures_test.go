package rpc

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoRouteOnMacOSNamesThePermission(t *testing.T) {
	require.Contains(t, whyUnreachable("darwin", syscall.EHOSTUNREACH), "Local Network")
	require.NotContains(t, whyUnreachable("linux", syscall.EHOSTUNREACH), "Local Network")
}
