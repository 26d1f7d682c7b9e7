name: busy-wave
about: No robot of the first wave can update because their programs were stopped; the wave waits until the plan expires instead of passing without evidence.
duration: 8m
fleet: [{name: cart, count: 5}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined + 5s, ship: {version: "1.1", first: cart-5, waves: [25%, 100%], install_deadline: 30s, expires: 5m}}]
faults: [{when: joined, for: 10m, pick: robots but cart-5, stop_program: {}}]
expect: {says: the plan expired, untouched: robots but cart-5}
