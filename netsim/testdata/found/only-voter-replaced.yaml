name: only-voter-replaced
about: A robot replaced the laptop as the only voter, and needed the laptop's Raft vote, which it requested only a minute later (one-leader-at-last).
duration: 6m
to_the_end: true
world: {profile: mesh, voters: {count: 1}}
fleet: [{name: cart}]
releases: [{version: "1.0", size: 8KiB}]
faults: [{at: 0s, for: 30s, partition: {groups: [cart-1]}}]
