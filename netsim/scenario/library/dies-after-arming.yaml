name: dies-after-arming
about: One of two canaries loses power permanently just before it activates; it counts as lost although the install deadline is short, and no wave starts.
duration: 8m
fleet: [{name: cart, count: 7}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined, ship: {version: "1.1", first: cart-6 cart-7, install_deadline: 30s, silence_deadline: 2m}}]
faults: [{when: joined, pick: cart-7, power_cut: {step: app/trial}}]
expect: {says: no report since the activation began, untouched: robots but cart-6 cart-7, left_behind: 1}
