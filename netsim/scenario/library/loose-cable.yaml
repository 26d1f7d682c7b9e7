name: loose-cable
about: After a rollout a loose cable makes every release exit on two robots; they roll back, retry with backoff, and return to the active release once repaired.
seed: 91
duration: 10m
to_the_end: true
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{after: joined, ship: {version: "1.1", waves: [100%]}}]
faults: [{when: done 1.1 + 30s, for: 4m, pick: cart-2 cart-5, behave: {as: crash-after 1s}}]
expect: {active: "1.1", converge_within: 9m}
