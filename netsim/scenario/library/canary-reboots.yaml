name: canary-reboots
about: The only canary reboots just as its batch opens, and is retried as soon as it is ready instead of ten minutes later.
duration: 6m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined, ship: {version: "1.1", first: cart-6, waves: [100%]}}]
faults: [{when: armed 1.1, pick: cart-6, restart: {down: 20s}}]
expect: {active: "1.1", converge_within: 5m}
