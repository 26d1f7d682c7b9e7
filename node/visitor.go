package node

import (
	"context"

	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/enrol"
)

// SpareCI is the value of SpareLabel on the operator's node of a CI job. Such a node runs only for
// minutes. It never replaces a lost node, and does not hold back the feature level.
const SpareCI = cluster.SpareCI

// FetchDocuments downloads and verifies the swarm's current metadata from the first member that
// responds. Pass the result to Restore, as Heir.Documents.
//
// The error wraps ErrLocked if the visitor's key is in use on another machine, and ErrRefused if a
// node rejects the key. It wraps ErrNobodyThere if no member responds.
func FetchDocuments(ctx context.Context, v Visitor) ([]byte, error) {
	return enrol.FetchDocuments(ctx, v)
}
