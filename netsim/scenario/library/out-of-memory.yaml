name: out-of-memory
about: The kernel repeatedly kills the new program at its memory limit, and the swarm rolls the release back.
duration: 15m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{after: joined, ship: {version: "1.1", min_healthy: 20s}}]
faults: [{from: 30s, every: 5s, times: 20, pick: running=1.1, out_of_memory: {}}]
expect: {reverted: "1.1"}
