name: only-voter-is-ahead
about: The only voter appended an entry just after its replacement, so its successor could not win an election and refused its requests; no leader was ever elected again (one-leader-at-last).
duration: 8m
to_the_end: true
world: {profile: mesh, voters: {count: 1}, links: [{from: cart-1, to: all, latency: 300ms}]}
fleet: [{name: cart}]
releases: [{version: "1.0", size: 8KiB}]
story: [{at: 185.1s, label: {pick: cart-1, set: {zone: a}}}]
faults: [{at: 0s, for: 30s, partition: {groups: [cart-1]}}]
