# Rolls out one version of a service. deploy.sh and undeploy.sh are yours: they start and stop its instances, which
# register with the label version=$VERSION. The runner needs `weir`, and an operator's identity or token.
name: rollout
on:
  push:
    branches: [main]
concurrency: rollout-orders
env:
  WEIR_SERVER: weir.example.com:7400
  SERVICE: orders
  # A re-run keeps its run number. The attempt gives its build a label of its own, and so a gradual rollout.
  VERSION: build-${{ github.run_number }}-${{ github.run_attempt }}
  STEPS: 1,10,50,100
  STEP_TIME: 1m
jobs:
  rollout:
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v7
      # Before the deploy, so that the new instances never get more than their share.
      - id: start
        run: weir rollout start "$SERVICE" --to "version=$VERSION" --steps "$STEPS" --step-time "$STEP_TIME"
      - run: ./deploy.sh "$VERSION"
      - run: weir rollout status "$SERVICE" --to "version=$VERSION" --wait --deadline 4h
      - if: ${{ !success() && steps.start.outcome == 'success' }}
        run: weir rollout abort "$SERVICE" --to "version=$VERSION" --wait && ./undeploy.sh "$VERSION"
