\dt
\d track
SELECT billing_country, sum(total), min(invoice_date) FROM invoice GROUP BY 1 ORDER BY 2 DESC, 1;
SELECT artist.name, count(*) FROM artist JOIN album USING (artist_id) JOIN track USING (album_id)
    GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10;
SELECT md5(string_agg(track::text, ',' ORDER BY track_id)) FROM track;
SELECT md5(string_agg(customer::text, ',' ORDER BY customer_id)) FROM customer;
