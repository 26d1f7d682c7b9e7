name: crash-steps
about: A node crashes once at each step of an update, and resumes from its saved state.
seed: 11
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {at: 0s, pick: cart-1, crash: {restart: 3s, step: app/fetching}}
  - {at: 0s, pick: cart-2, crash: {restart: 3s, step: app/fetched}}
  - {at: 0s, pick: cart-3, crash: {restart: 3s, step: app/staged}}
  - {at: 0s, pick: cart-4, crash: {restart: 3s, step: app/armed}}
  - {at: 0s, pick: cart-5, crash: {restart: 3s, step: app/activated}}
  - {at: 0s, pick: cart-6, crash: {restart: 3s, step: app/trial}}
  - {at: 0s, pick: cart-7, crash: {restart: 3s, step: app/committed}}
expect: {active: "1.1", converge_within: 14m}
