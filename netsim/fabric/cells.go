package fabric

import (
	"math"
	"time"
)

// A server is a queueing model of a resource that carries one packet at a time: an uplink, a
// downlink, or the radio channel of a cell.
type server struct {
	free  time.Duration // when all queued work ends
	first time.Duration // when all queued priority work ends
	used  time.Duration // total work accepted so far
}

// serve queues work and returns its completion time. Work is served in FIFO order, and the server
// is never idle while work is queued.
func (s *server) serve(now, work time.Duration) time.Duration {
	s.free = max(s.free, now) + work
	s.used += work
	return s.free
}

// servePriority queues high-priority work ahead of all normal work and returns its completion time.
// As a simplification, it delays only work that is queued later, and normal work that is already
// queued keeps its completion time. The error is small, because there is little priority work.
func (s *server) servePriority(now, work time.Duration) time.Duration {
	s.first = max(s.first, now) + work
	return min(s.first, s.serve(now, work))
}

// backlog returns the time needed to finish the queued work.
func (s *server) backlog(now time.Duration) time.Duration { return max(s.free-now, 0) }

// A cellKey identifies a grid square for one radio type at one site.
type cellKey struct {
	radio string
	x, y  int
}

// A cell is the radio channel of one grid square. By default, the side of the square is the radio's
// range.
//
// A transmission occupies the cells of the sender and the receiver and the eight cells around each,
// because carrier sense and interference reach about twice as far as reception. As a result, a
// neighbourhood carries one packet at a time, and h hops within it cost h times the airtime. On a
// long chain of hops, about every fourth host can send concurrently, as measured by Li et al.
// (Capacity of Ad Hoc Wireless Networks, MobiCom 2001).
type cell struct {
	server
	place cellKey
	sent  time.Duration // airtime of the transmissions that originated in this square
}

// cell returns the cell of a grid square, creating it if needed.
func (n *Net) cell(p cellKey) *cell {
	c := n.cells[p]
	if c == nil {
		c = &cell{place: p}
		n.cells[p] = c
		n.cellOrder = append(n.cellOrder, c)
	}
	return c
}

// square returns the grid square of a host with a shared radio.
func (n *Net) square(h *Host) cellKey {
	side, channel := h.radio.Range, h.radio.Name
	if h.site != nil {
		channel += "@" + h.site.Name
	}
	if n.cfg.CellMetres > 0 && side > 0 {
		side = n.cfg.CellMetres
	}
	if side == 0 { // unlimited range: all hosts share one square
		return cellKey{radio: channel}
	}
	return cellKey{channel, int(math.Floor(h.at.X / side)), int(math.Floor(h.at.Y / side))}
}

// forEachOccupiedCell calls f once for each cell that a transmission from a to b occupies.
func (n *Net) forEachOccupiedCell(a, b *Host, f func(*cell)) {
	if a.radio.Range == 0 {
		f(n.cell(n.square(a)))
		return
	}
	from, to := n.square(a), n.square(b)
	around(from, func(p cellKey) { f(n.cell(p)) })
	if from == to {
		return
	}
	around(to, func(p cellKey) {
		if abs(p.x-from.x) > 1 || abs(p.y-from.y) > 1 {
			f(n.cell(p))
		}
	})
}

func around(c cellKey, f func(cellKey)) {
	for dy := -1; dy <= 1; dy++ {
		for dx := -1; dx <= 1; dx++ {
			f(cellKey{c.radio, c.x + dx, c.y + dy})
		}
	}
}

func abs(x int) int { return max(x, -x) }
