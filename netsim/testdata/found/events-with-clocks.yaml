name: events-with-clocks
about: With any clock fault, the simulator ignored all events of the nodes, so steps that waited for one never ran and invariants on events were not checked.
duration: 3m
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}]
story: [{after: trial 1.0 + 10s, ship: {version: "1.1", waves: [100%], soak: 2s}}]
faults: [{at: 1s, pick: cart-2, clock: {jump: -30s}}]
expect: {active: "1.1"}
