package fabric

import "container/heap"

// A searchNode is a host that Dijkstra's algorithm has reached, with its predecessor.
type searchNode struct {
	cost     float64
	at, from *Host
}

// A frontier is the priority queue of Dijkstra's algorithm, ordered by cost and then by host index.
type frontier []searchNode

func (f frontier) Len() int { return len(f) }
func (f frontier) Less(i, j int) bool {
	a, b := &f[i], &f[j]
	return a.cost < b.cost || a.cost == b.cost && a.at.index < b.at.index
}
func (f frontier) Swap(i, j int) { f[i], f[j] = f[j], f[i] }
func (f *frontier) Push(x any)   { *f = append(*f, x.(searchNode)) }
func (f *frontier) Pop() any {
	last := len(*f) - 1
	x := (*f)[last]
	*f = (*f)[:last]
	return x
}

func (f *frontier) push(r searchNode) { heap.Push(f, r) }
func (f *frontier) pop() searchNode   { return heap.Pop(f).(searchNode) }
