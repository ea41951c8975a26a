module leave

go 1.27.0
