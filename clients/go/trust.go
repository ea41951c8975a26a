package mesh

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	api "weir.dev/mesh/weirv1"
)

const pemStart = "-----BEGIN "

// mergeTrust returns the trust data to store, as its namesake in src/shared/core/trust.ts does. Agents read the stored
// revocations, so a lagging replica must not take any back.
func mergeTrust(former *savedIdentity, sent *api.MeshTrust) map[string]any {
	// A map keeps the fields that only other programs use. parseIdentity has validated the body.
	var stored struct{ Trust map[string]any }
	_ = json.Unmarshal(former.body, &stored)
	if sent == nil || sent.Version < former.Trust.Version {
		return stored.Trust
	}
	regions, hasRegions := stored.Trust["regions"].([]any)
	// An earlier release may have saved this version without its receipt or its regions.
	addsFields := (sent.Receipt != "" && former.Trust.Receipt == "") || (len(sent.Regions) > 0 && !hasRegions)
	if sent.Version > former.Trust.Version || addsFields {
		return storedTrust(sent, former.Trust.Receipt)
	}
	if hasRegions {
		stored.Trust["regions"] = slices.DeleteFunc(regions, func(one any) bool {
			region, _ := one.(map[string]any)
			return !updateRegion(region, sent)
		})
	}
	return stored.Trust
}

// updateRegion applies what a replica without a quorum sends under an unchanged version. Such responses have no order,
// so changes only accumulate.
func updateRegion(region map[string]any, sent *api.MeshTrust) (isKept bool) {
	for _, news := range sent.Regions {
		if news.Name != region["name"] {
			continue
		}
		roots, _ := region["roots"].(string)
		for _, rest := range strings.Split(news.Roots, pemStart)[1:] {
			if !strings.Contains(roots, pemStart+rest) {
				roots += pemStart + rest
			}
		}
		revoked, _ := region["revoked"].([]any)
		for _, holder := range news.Revoked {
			if !slices.Contains(revoked, any(holder)) {
				revoked = append(revoked, holder)
			}
		}
		region["roots"], region["revoked"] = roots, revoked
		return news.Roots != ""
	}
	return true
}

// storedTrust converts a trust configuration to its stored form, in which a list is never null.
func storedTrust(sent *api.MeshTrust, formerReceipt string) map[string]any {
	trust := map[string]any{
		"trustDomain": sent.TrustDomain,
		"version":     sent.Version,
		"roots":       sent.Roots,
		"mode":        "strict",
		"revoked":     append([]string{}, sent.Revoked...),
		"pin":         sent.Pin,
		"generation":  sent.Generation,
		"receipt":     cmp.Or(sent.Receipt, formerReceipt),
	}
	if sent.Mode == "permissive" {
		trust["mode"] = sent.Mode
	}
	regions := []map[string]any{}
	for _, one := range sent.Regions {
		region := map[string]any{"name": one.Name, "trustDomain": one.TrustDomain, "roots": one.Roots, "revoked": append([]string{}, one.Revoked...)}
		if one.Relay != nil {
			region["relay"] = *one.Relay
		}
		if one.Roots != "" {
			regions = append(regions, region)
		}
	}
	if len(sent.Regions) > 0 {
		trust["regions"] = regions
	}
	return trust
}
