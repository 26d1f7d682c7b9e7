name: month-of-shifts
about: Thirty carts and a base work 60 shifts, each shortened to two minutes, first with overlaps and then with gaps; the laptop is gone, and the swarm keeps its quorum.
seed: 58
duration: 2h15m
fleet: [{name: cart, count: 30}]
base: {count: 1}
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {at: 3m, ship: {version: "1.1", canary: 10%, waves: [50%, 100%], soak: 1m, wave_soak: 2m, prefetch: all}}
  - {after: safe-to-leave 1.1, leave: operator}
faults:
  - {at: 2m, for: 1h, pick: cart, shifts: {size: 10, length: 2m20s, overlap: 20s}}
  - {at: 1h3m, for: 1h, pick: cart, shifts: {size: 10, length: 1m45s, gap: 15s}}
expect: {active: "1.1", quorum_within: 15s}
