kind: Route
name: edge
spec:
  rules:
    - backends: [{ service: web }]
