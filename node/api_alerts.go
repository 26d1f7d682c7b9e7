package node

import "github.com/starling-swarm/starling/node/internal/health/receipts"

// AlertReceipts returns the node's access to the lists of alerts that other members have delivered.
// Package daemon uses it to avoid duplicate alerts; other programs do not need it.
func (n *Node) AlertReceipts() receipts.Peers { return n.receipts }
